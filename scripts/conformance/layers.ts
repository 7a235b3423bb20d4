/** Builds and caches the test images' layers from Debian packages and Go binaries. */
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { unpackDebianPackages } from "../debian.ts";
import { mustRun } from "../run.ts";
import { type UpstreamBinary, upstreamBinaryPath, suiteCache, upstreamSource } from "./binaries.ts";

export interface Layer {
  readonly path: string;
  /** `sha256:…` */
  readonly digest: string;
  readonly size: number;
}

/** The Debian release that the images are made from. */
const suite = "trixie";

/** Each function fills an empty root file system. */
const layers = {
  async busybox(root) {
    await root.addBusybox("bin");
    // Debian's busybox drops environment variables with names like `data-1`, which some specs check with `sh -c env`.
    // Other specs expect busybox's messages from `/bin/sh`.
    root.copy(join(await debian("shells"), "usr/bin/bash-static"), "usr/local/bin/sh");
  },
  async debian(root) {
    await mustRun(["cp", "-a", `${await debian("tools")}/.`, root.path]);
    for (const unused of ["doc", "locale", "man"]) fs.rmSync(join(root.path, "usr/share", unused), { recursive: true });
    root.link("usr/bin/sh", "bash");
    root.link("usr/bin/nc", "nc.openbsd");
    root.write("etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n");
    // Specs run host commands through nsenter. The busybox version would run its own applets instead.
    root.copy(join(await debian("nsenter"), "usr/bin/nsenter"), "usr/bin/nsenter");
    await root.addBusybox("usr/bin");
  },
  agnhost(root) {
    root.addBinary("agnhost", "agnhost");
    root.link("agnhost-2", "agnhost");
    for (const file of ["localhost.crt", "localhost.key"]) root.copy(imageFile(`agnhost/porter/${file}`), file);
    root.addDirectory("uploads");
    root.write("etc/passwd", `${users}user-defined-in-image:x:1000:1000::/home:/bin/sh\n`);
    root.write(
      "etc/group",
      `${groups}user-defined-in-image:x:1000:\ngroup-defined-in-image:x:50000:user-defined-in-image\n`,
    );
  },
  nginx(root) {
    root.write("usr/share/nginx/html/index.html", "<html><body><h1>Welcome to nginx!</h1></body></html>\n");
    root.write(
      "etc/nginx/nginx.conf",
      "user nobody nogroup; pid /run/nginx.pid; error_log stderr; events {}\n" +
        "http { access_log /dev/stdout; server { listen 80; root /usr/share/nginx/html; } }\n",
    );
  },
  kitten(root) {
    fs.cpSync(imageFile("kitten/html"), root.path, { recursive: true });
    // The image volume specs read this file from the mounted image, and expect the name of upstream's base image.
    root.write("etc/os-release", 'PRETTY_NAME="Debian, in place of Alpine Linux"\n');
  },
  nautilus: (root) => fs.cpSync(imageFile("nautilus/html"), root.path, { recursive: true }),
  nonewprivs: (root) => root.addBinary("nnp", "usr/local/bin/nnp", 0o6755),
  async consumer(root) {
    root.addBinary("consumer", "consumer");
    root.addBinary("consume-cpu", "consume-cpu/consume-cpu");
    root.copy(join(await debian("stress"), "usr/bin/stress"), "usr/bin/stress");
  },
  "echo-basic": (root) => root.addBinary("echo-basic", "echo-basic"),
  "cyclonus-worker": (root) => root.addBinary("cyclonus-worker", "worker"),
  pause: (root) => root.addBinary("pause", "pause"),
  "sample-apiserver": (root) => root.addBinary("sample-apiserver", "sample-apiserver"),
  etcd: async (root) => root.copy(join(await debian("etcd"), "usr/bin/etcd"), "usr/local/bin/etcd"),
} as const satisfies Record<string, (root: Root) => void | Promise<void>>;

export type LayerName = keyof typeof layers;

const packageSets = {
  shells: { packages: ["busybox-static", "bash-static"] },
  etcd: { packages: ["etcd-server"] },
  nsenter: { packages: ["util-linux"] },
  stress: { packages: ["stress"] },
  tools: {
    packages: "base-files bash bind9-dnsutils coreutils curl iperf iproute2 libc-bin netcat-openbsd nginx socat".split(
      " ",
    ),
    withDependencies: true,
  },
};

const hashOf = (content: string | Uint8Array): string => Bun.hash(content).toString(16);

const debian = (set: keyof typeof packageSets): Promise<string> =>
  unpackDebianPackages({
    ...packageSets[set],
    suite,
    into: join(suiteCache, "debian", hashOf(JSON.stringify(packageSets[set]))),
  });

const imageFile = (path: string): string => join(upstreamSource, "test", "images", path);

const users = "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/home:/bin/false\n";
const groups = "root:x:0:\nnogroup:x:65534:\n";

/** Editing this file invalidates the cached layers. */
const directory = join(suiteCache, "layers", hashOf(fs.readFileSync(import.meta.path)));
const recordPath = join(directory, "layers.json");

/** Returns the layers that `ensureLayers` built. */
export const cachedLayers = (): Readonly<Record<LayerName, Layer>> => JSON.parse(fs.readFileSync(recordPath, "utf8"));

/** Builds the layers unless they are cached. Call `ensureUpstreamBinaries` first. */
export async function ensureLayers(): Promise<void> {
  if (fs.existsSync(recordPath)) return;
  console.log("making the images");
  fs.rmSync(directory, { recursive: true, force: true });
  const made: Record<string, Layer> = {};
  for (const [name, fill] of Object.entries(layers)) {
    const root = new Root(join(directory, name));
    await fill(root);
    made[name] = await root.pack();
  }
  fs.writeFileSync(recordPath, JSON.stringify(made));
}

/** A directory that becomes a layer. Its methods take paths relative to it. */
class Root {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
    this.addDirectory(".");
  }

  addDirectory(path: string): void {
    fs.mkdirSync(join(this.path, path), { recursive: true });
  }

  write(path: string, text: string): void {
    fs.writeFileSync(this.#prepare(path), text);
  }

  copy(source: string, path: string): void {
    fs.copyFileSync(source, this.#prepare(path));
  }

  /** Creates a symlink, unless the path already exists. */
  link(path: string, target: string): void {
    const full = this.#prepare(path);
    if (!fs.lstatSync(full, { throwIfNoEntry: false })) fs.symlinkSync(target, full);
  }

  addBinary(binary: UpstreamBinary, path: string, mode = 0o755): void {
    this.copy(upstreamBinaryPath(binary), path);
    fs.chmodSync(join(this.path, path), mode);
  }

  /** Adds busybox, symlinks for its applets, and the basic system files and directories. */
  async addBusybox(bin: string): Promise<void> {
    const busybox = join(await debian("shells"), "usr/bin/busybox");
    this.copy(busybox, join(bin, "busybox"));
    for (const command of (await mustRun([busybox, "--list"])).trim().split("\n"))
      this.link(join(bin, command), "busybox");
    for (const path of ["home", "root", "tmp", "var"]) this.addDirectory(path);
    fs.chmodSync(join(this.path, "tmp"), 0o1777);
    this.write("etc/passwd", users);
    this.write("etc/group", groups);
  }

  /** Replaces the directory with a tar file. */
  async pack(): Promise<Layer> {
    const path = `${this.path}.tar`;
    await mustRun(["tar", "--owner=0", "--group=0", "--numeric-owner", "-C", this.path, "-cf", path, "."]);
    fs.rmSync(this.path, { recursive: true });
    const bytes = fs.readFileSync(path);
    return { path, digest: digestOf(bytes), size: bytes.length };
  }

  #prepare(path: string): string {
    this.addDirectory(dirname(path));
    return join(this.path, path);
  }
}

export const digestOf = (bytes: Uint8Array | string): string =>
  `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
