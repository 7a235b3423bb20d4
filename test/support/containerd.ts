/** Starts a dedicated containerd from Debian's packages, and imports its images. Needs root. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, openSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { run } from "#scripts/run.ts";
import { kill, unmountTree } from "#lib/linux/io.ts";
import { fileEntry, writeTar } from "#lib/tar/index.ts";
import { eventually } from "./eventually.ts";
import { testDirectory } from "./test-directory.ts";

export class Containerd implements AsyncDisposable {
  readonly directory = testDirectory("/var/tmp");
  readonly socketPath = join(this.directory, "containerd.sock");
  readonly #binary: string;
  readonly #env: Readonly<Record<string, string>>;
  #daemon: Bun.Subprocess | undefined;

  /**
   * `binary` comes from `ensureTool("containerd")`. KUBUN_CONTAINERD overrides it, for example with a newer version.
   * The busybox root file system in `rootTar` is imported as `image`.
   */
  static async start(
    binary: string,
    image: string,
    rootTar: Uint8Array,
    { hasStandardCni = false } = {},
  ): Promise<Containerd> {
    const containerd = new Containerd(binary, hasStandardCni);
    await containerd.restart();
    // The sandbox image has the same layer.
    await containerd.import(rootTar, {
      [image]: { Cmd: ["/bin/sh"] },
      [pauseImage]: { Cmd: ["/bin/sleep", "100000"] },
    });
    return containerd;
  }

  private constructor(binary: string, hasStandardCni: boolean) {
    this.#binary = process.env.KUBUN_CONTAINERD ?? binary;
    // runc is in `sbin`.
    this.#env = { PATH: [join(binary, "../../sbin"), dirname(this.#binary), process.env.PATH].join(":") };
    const cni = hasStandardCni
      ? "{}"
      : `{ bin_dir = "${this.directory}/cni/bin", conf_dir = "${this.directory}/cni/net.d" }`;
    writeFileSync(join(this.directory, "config.toml"), configuration(this.directory, cni));
    mkdirSync(join(this.directory, "cni", "net.d"), { recursive: true });
  }

  /** Kills containerd with SIGKILL if it is running, and starts it again. */
  async restart(): Promise<void> {
    await this.kill();
    const log = openSync(join(this.directory, "containerd.log"), "a");
    const command = [this.#binary, "--config", join(this.directory, "config.toml")];
    this.#daemon = Bun.spawn(command, { env: this.#env, stdout: log, stderr: log });
    await eventually("containerd answers", async () => existsSync(this.socketPath) && (await this.ctr("version")));
  }

  async kill(): Promise<void> {
    this.#daemon?.kill("SIGKILL");
    await this.#daemon?.exited;
  }

  async ctr(...words: readonly string[]): Promise<string> {
    const command = [join(this.#binary, "../ctr"), "--address", this.socketPath, "--namespace", "k8s.io", ...words];
    const { code, stdout, stderr } = await run(command);
    if (code === 0) return stdout;
    throw new Error(
      `ctr ${words.join(" ")}: ${stderr}${readFileSync(join(this.directory, "containerd.log"), "utf8").slice(-2000)}`,
    );
  }

  /** A failed test leaves containers and shims behind, which outlive containerd. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    const runc = (...words: string[]) =>
      run(["runc", "--root", join(this.directory, "runc/k8s.io"), ...words], { env: this.#env });
    for (const id of (await runc("list", "-q")).stdout.split("\n").filter(Boolean)) await runc("delete", "--force", id);
    for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
      const words = await Bun.file(`/proc/${pid}/cmdline`)
        .text()
        .catch(() => "");
      if (words.includes("containerd-shim") && words.includes(this.socketPath)) kill(Number(pid), 9);
    }
    await unmountTree(this.directory);
  }

  /** Imports images that have one layer. `configs` maps their names to the field `config` of the OCI configuration. */
  async import(rootTar: Uint8Array, configs: Readonly<Record<string, object>>): Promise<void> {
    const rootfs = { type: "layers", diff_ids: [sha256(rootTar)] };
    const json = (name: string, value: unknown) => fileEntry(name, 0o644, Buffer.from(JSON.stringify(value)));
    const platform = { os: "linux", architecture: process.arch === "x64" ? "amd64" : process.arch };
    const images = Object.entries(configs);
    const archive = writeTar([
      fileEntry("layer.tar", 0o644, rootTar),
      ...images.map(([, config], index) => json(`${index}.json`, { ...platform, rootfs, config })),
      json(
        "manifest.json",
        images.map(([name], index) => ({ Config: `${index}.json`, RepoTags: [name], Layers: ["layer.tar"] })),
      ),
    ]);
    const path = join(this.directory, "images.tar");
    writeFileSync(path, Buffer.concat(await Array.fromAsync(archive)));
    await this.ctr("images", "import", path);
    // Once the CRI plugin notices an image, it adds the image's ID as another name.
    const ids = images.map(([, config]) => sha256(Buffer.from(JSON.stringify({ ...platform, rootfs, config }))));
    await eventually("CRI has the images", async () => {
      const names = await this.ctr("images", "ls", "-q");
      return ids.every((id) => names.includes(id));
    });
  }
}

const sha256 = (bytes: Uint8Array) => `sha256:${createHash("sha256").update(bytes).digest("hex")}`;

const pauseImage = "kubun.test/pause:1";

/** Version 2 is read by containerd 1 and 2. */
const configuration = (directory: string, cni: string): string => `
version = 2
root = "${directory}/root"
state = "${directory}/state"
grpc.address = "${directory}/containerd.sock"
[plugins."io.containerd.internal.v1.opt"]
path = "${directory}/opt"
[plugins."io.containerd.nri.v1.nri"]
disable = true
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${pauseImage}"
netns_mounts_under_state_dir = true
restrict_oom_score_adj = true
disable_apparmor = true
cni = ${cni}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options.Root = "${directory}/runc"
`;
