/** Third-party tools for tests and benchmarks. They are downloaded once, into .cache/tools. */
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { unpackDebianPackages } from "./debian.ts";
import { lastLine, mustRun, run } from "./run.ts";

const cache = resolve(import.meta.dir, "..", ".cache", "tools");

interface Tool {
  readonly packages: readonly string[];
  readonly suite?: string;
  /** Debian architecture name. Defaults to the host's. */
  readonly architecture?: string;
  /** Set if the tool needs libraries that a fresh machine lacks. */
  readonly withDependencies?: boolean;
  /** Path of the binary in the unpacked package. */
  readonly binary: string;
}

/** Debian multiarch directory name. */
export const debianArchitecture = { x64: "x86_64-linux-gnu", arm64: "aarch64-linux-gnu" }[
  process.arch as "x64" | "arm64"
];

/** Debian omits essential packages from dependency lists. */
const guestPackages = [
  ...["base-files", "dash", "coreutils", "findutils", "grep", "sed", "tar", "util-linux", "mount", "libc-bin"],
  ...["systemd", "kmod", "iproute2", "busybox-static", "curl"],
];

/** Virtual machines run Debian 13, whatever the host runs. */
const forGuest = (binary: string, ...packages: readonly string[]): Tool => ({
  packages,
  suite: "trixie",
  withDependencies: true,
  binary,
});

const tools = {
  kubectl: { packages: ["kubectl"], suite: "sid", binary: "usr/bin/kubectl" },
  etcdctl: { packages: ["etcd-client"], suite: "sid", binary: "usr/bin/etcdctl" },
  etcd: { packages: ["etcd-server"], suite: "sid", binary: "usr/bin/etcd" },
  registry: { packages: ["docker-registry"], binary: "usr/bin/docker-registry" },
  busybox: { packages: ["busybox-static"], binary: "bin/busybox" },
  bubblewrap: { packages: ["bubblewrap"], binary: "usr/bin/bwrap" },
  go: { packages: ["golang-1.27-go", "golang-1.27-src"], suite: "sid", binary: "usr/lib/go-1.27/bin/go" },
  resolved: { packages: ["systemd-resolved", "libsystemd-shared"], binary: "lib/systemd/systemd-resolved" },
  alertmanager: { packages: ["prometheus-alertmanager"], binary: "usr/bin/prometheus-alertmanager" },
  "restic-newest": { packages: ["restic"], suite: "sid", binary: "usr/bin/restic" },
  "rest-server": { packages: ["restic-rest-server"], suite: "sid", binary: "usr/bin/restic-rest-server" },
  sshd: { packages: ["openssh-server", "openssh-sftp-server", "libwrap0"], binary: "usr/sbin/sshd" },
  tinyproxy: { packages: ["tinyproxy-bin"], binary: "usr/bin/tinyproxy" },
  faketime: { packages: ["libfaketime"], binary: `usr/lib/${debianArchitecture}/faketime/libfaketimeMT.so.1` },
  containerd: { packages: ["containerd", "runc"], binary: "usr/bin/containerd" },
  "cni-plugins": { packages: ["containernetworking-plugins"], binary: "usr/lib/cni/bridge" },
  chromium: {
    packages: ["chromium-headless-shell", "fonts-inter", "fonts-nanum", "fonts-dejavu-core"],
    withDependencies: true,
    binary: "usr/lib/chromium/chromium-headless-shell",
  },
  // Firefox needs these even without a screen. Debian's own Firefox is too old for Playwright.
  gtk: {
    packages: ["libgtk-3-0", "libasound2", "libx11-xcb1", "fonts-dejavu-core"],
    withDependencies: true,
    binary: `usr/lib/${debianArchitecture}/libgtk-3.so.0`,
  },
  nginx: { packages: ["nginx"], binary: "usr/sbin/nginx" },
  caddy: { packages: ["caddy"], binary: "usr/bin/caddy" },
  "nginx-stream": { packages: ["libnginx-mod-stream"], binary: "usr/lib/nginx/modules/ngx_stream_module.so" },
  knot: { packages: ["knot"], withDependencies: true, binary: "usr/sbin/knotd" },
  qemu: { packages: ["qemu-system-x86", "e2fsprogs"], withDependencies: true, binary: "usr/bin/qemu-system-x86_64" },
  "qemu-arm64": { packages: ["qemu-system-arm"], withDependencies: true, binary: "usr/bin/qemu-system-aarch64" },
  "qemu-user": { packages: ["qemu-user-static"], binary: "usr/bin/qemu-aarch64-static" },
  "docker-compose": {
    packages: ["docker-compose"],
    suite: "sid",
    binary: "usr/libexec/docker/cli-plugins/docker-compose",
  },
  // This is the root file system of the images in test/compose.
  applications: {
    packages: [
      ...["base-files", "dash", "coreutils", "grep", "sed", "hostname", "libc-bin", "curl"],
      ...["postgresql", "redis-server", "nginx", "php-fpm", "php-cli", "php-pgsql", "php-redis"],
    ],
    withDependencies: true,
    binary: "usr/sbin/nginx",
  },
  // This is the image of examples/git-deploy.yaml, after its first start.
  builder: forGuest(
    "usr/bin/buildah",
    ...["base-files", "dash", "coreutils", "libc-bin", "sed", "grep"],
    "buildah",
    "netavark",
    "git",
  ),
  // These are the root file systems of virtual machines.
  guest: forGuest("usr/bin/systemd-run", ...guestPackages, "linux-image-cloud-amd64"),
  "guest-arm64": {
    ...forGuest("usr/bin/systemd-run", ...guestPackages, "linux-image-cloud-arm64"),
    architecture: "arm64",
  },
  // These are layered on top of `guest`.
  "guest-docker": forGuest("usr/sbin/dockerd", "docker.io", "docker-cli"),
  "guest-containerd": forGuest("usr/bin/containerd", "containerd", "runc"),
  "guest-lxc": forGuest("usr/bin/lxc-start", "lxc", "lxcfs", "uidmap", "apparmor"),
  "guest-apparmor": { ...forGuest("usr/bin/aa-enabled", "apparmor"), withDependencies: false },
  "guest-nfs": forGuest("usr/sbin/rpc.nfsd", "nfs-kernel-server"),
  "guest-smb": forGuest("usr/libexec/ksmbd.tools", "ksmbd-tools"),
  "guest-network": forGuest("usr/sbin/nft", "nftables", "wireguard-go"),
  "guest-newest-kernel": { ...forGuest("usr/bin/kmod", "linux-image-cloud-amd64"), suite: "sid" },
  "guest-file-systems": forGuest("usr/sbin/mkfs.xfs", "xfsprogs", "btrfs-progs"),
  "guest-selinux": forGuest("usr/sbin/semodule", "selinux-policy-default", "bzip2"),
} as const satisfies Record<string, Tool>;

export type ToolName = keyof typeof tools;

/** Returns a tool's path, downloading it unless it is cached. Rejects if the download fails. */
export async function ensureTool(name: ToolName): Promise<string> {
  const tool: Tool = tools[name];
  const root = await unpackDebianPackages({
    packages: tool.packages,
    ...(tool.suite ? { suite: tool.suite } : {}),
    ...(tool.architecture ? { architecture: tool.architecture } : {}),
    withDependencies: tool.withDependencies ?? false,
    into: join(cache, name),
  });
  const path = join(root, tool.binary);
  if (!existsSync(path)) throw new Error(`${tool.packages.join(", ")} has no ${tool.binary}`);
  return path;
}

/** Returns the tool's path if it is already cached. */
export function cachedTool(name: ToolName): string | undefined {
  const path = join(cache, name, tools[name].binary);
  return existsSync(path) ? path : undefined;
}

/** Commands that tests, and the agents in them, look up in `PATH`, by Debian package. */
const commandPackages = {
  bindfs: ["bindfs"],
  "btrfs-progs": ["btrfs", "mkfs.btrfs"],
  curl: ["curl"],
  jq: ["jq"],
  restic: ["restic"],
} as const;

export type CommandPackage = keyof typeof commandPackages;

/**
 * The commands that this machine lacks, with their packages in `.packages`. The test runner appends it to `PATH`.
 * kubun's sandboxes see only system directories, so test namespaces also mount it at /usr/local/sbin.
 */
export const commandDirectory = join(cache, "commands");

/** Returns the path of a command on this machine or in `commandDirectory`. */
export const findCommand = (name: string): string | undefined =>
  Bun.which(name, { PATH: `${process.env.PATH}:${commandDirectory}` }) ?? undefined;

export const hasCommands = (name: CommandPackage): boolean => commandPackages[name].every(findCommand);

/** Adds a package's commands to `commandDirectory`, unless this machine has them. Rejects if the download fails. */
export async function ensureCommands(name: CommandPackage): Promise<void> {
  if (hasCommands(name)) return;
  // restic needs only glibc, and tests copy and patch its binary, so it gets no wrapper script.
  const withDependencies = name !== "restic";
  const root = join(".packages", name);
  await unpackDebianPackages({ packages: [name], withDependencies, into: join(commandDirectory, root) });
  const find = (...paths: readonly string[]): string => {
    const candidates = paths.flatMap((path) => [path, join("usr", path)]);
    const found = candidates.find((path) => existsSync(join(commandDirectory, root, path)));
    if (found === undefined) throw new Error(`the package ${name} has no ${paths.join(" or ")}`);
    return found;
  };
  for (const command of commandPackages[name]) {
    const binary = find(`bin/${command}`, `sbin/${command}`);
    const draft = join(commandDirectory, `.${command}.${process.pid}`);
    if (withDependencies) {
      // The unpacked libraries include glibc, which works only with its own loader.
      const loader = find(
        `lib/${debianArchitecture}/ld-linux-${process.arch === "x64" ? "x86-64.so.2" : "aarch64.so.1"}`,
      );
      const libraries = `$root/usr/lib/${debianArchitecture}:$root/lib/${debianArchitecture}`;
      const exec = `exec "$root/${loader}" --library-path "${libraries}" "$root/${binary}" "$@"`;
      writeFileSync(draft, `#!/bin/sh\nroot=\${0%/*}/${root}\n${exec}\n`, { mode: 0o755 });
    } else symlinkSync(join(root, binary), draft);
    renameSync(draft, join(commandDirectory, command));
  }
}

/** Debian has no packages of these, and building them from source takes many minutes. */
const condaPackages = {
  firefox: { version: "157.0", binary: "FirefoxApp/firefox" },
  "kubernetes-server": { version: "1.34.3", binary: "kube-apiserver" },
  "kubernetes-helm": { version: "4.2.0", binary: "helm" },
  gitea: { version: "1.25.5", binary: "gitea" },
  "minio-server": { version: "2025.01.20.14.49.07", binary: "minio" },
  ntfy: { version: "2.21.0", binary: "ntfy" },
  "oauth2-proxy": { version: "7.15.1", binary: "oauth2-proxy" },
  traefik: { version: "3.7.1", binary: "traefik" },
} as const;

export type CondaPackage = keyof typeof condaPackages;

const condaDirectoryOf = (name: CondaPackage): string => join(cache, `${name}-${condaPackages[name].version}`, "bin");

/** Contains kube-apiserver, kube-controller-manager and kube-scheduler, after `ensureCondaPackage`. */
export const kubernetesServerDirectory = condaDirectoryOf("kubernetes-server");

/** Returns the path of the package's main binary if it is already cached. */
export function cachedCondaBinary(name: CondaPackage): string | undefined {
  const path = join(condaDirectoryOf(name), condaPackages[name].binary);
  return existsSync(path) ? path : undefined;
}

/** Installs a package from conda-forge unless it is cached. Rejects with micromamba's output on failure. */
export async function ensureCondaPackage(name: CondaPackage): Promise<void> {
  if (cachedCondaBinary(name)) return;
  const prefix = dirname(condaDirectoryOf(name));
  const specifier = `${name}=${condaPackages[name].version}`;
  await mustRun(["micromamba", "create", "--yes", "--prefix", prefix, "--channel", "conda-forge", specifier]);
}

/** Returns Deno's path, installing it with npm unless it is cached. Rejects if the installation fails. */
export const ensureDeno = (): Promise<string> => ensureNpmPackage("deno@2.9.10", "node_modules/.bin/deno");

/** Installs `NAME@VERSION` into its own directory unless it is cached, and returns the path of `file` in there. */
export async function ensureNpmPackage(specifier: string, file: string): Promise<string> {
  const directory = join(cache, specifier);
  const path = join(directory, file);
  if (existsSync(path)) return path;
  mkdirSync(directory, { recursive: true });
  const { code, stderr } = await run([
    "npm",
    "install",
    "--prefix",
    directory,
    "--no-save",
    "--no-package-lock",
    specifier,
  ]);
  if (code !== 0) throw new Error(`npm install ${specifier}: ${lastLine(stderr)}`);
  return path;
}

/** After `ensureNpmCache`, this npm cache has all packages of package-lock.json. */
export const npmCacheDirectory = (): string =>
  join(cache, `npm-cache-${Bun.hash(readFileSync("package-lock.json")).toString(16)}`);

export async function ensureNpmCache(): Promise<void> {
  if (existsSync(npmCacheDirectory())) return;
  mkdirSync(cache, { recursive: true });
  const cwd = mkdtempSync(`${npmCacheDirectory()}.part-`);
  try {
    for (const file of ["package.json", "package-lock.json"]) copyFileSync(file, join(cwd, file));
    await mustRun(["npm", "install", "--ignore-scripts", "--include=dev", "--cache", join(cwd, "cache")], { cwd });
    if (!existsSync(npmCacheDirectory())) renameSync(join(cwd, "cache"), npmCacheDirectory());
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

/**
 * Installs a Debian package on this machine unless `binary` is on the PATH. Needs root. It is only for software that
 * does not run from an unpacked directory, such as Docker, and never for the tests that run on each change.
 * Rejects with apt's output on failure.
 */
export async function ensureInstalled(binary: string, debianPackage: string): Promise<void> {
  if (Bun.which(binary)) return;
  await runHostApt(["update"]);
  await runHostApt(["install", "-y", "--no-install-recommends", debianPackage]);
  if (!Bun.which(binary)) throw new Error(`${debianPackage} has no ${binary}`);
}

const aptLockWaitMsMax = 30 * 60_000;

/** Retries while another apt holds a lock. `DPkg::Lock::Timeout` would not wait for the lists or the archives. */
async function runHostApt(words: readonly string[]): Promise<void> {
  const deadlineMs = Date.now() + aptLockWaitMsMax;
  const env = { DEBIAN_FRONTEND: "noninteractive", LC_ALL: "C" };
  for (;;) {
    const { code, stdout, stderr } = await run(["apt-get", "-q", ...words], { env });
    if (code === 0) return;
    const isLocked = /Could not get lock|locked by another process/.test(stderr);
    if (!isLocked || Date.now() > deadlineMs)
      throw new Error(`apt-get ${words.join(" ")}: exit code ${code}\n${stdout}${stderr}`);
    await Bun.sleep(1000);
  }
}

if (import.meta.main) {
  for (const name of process.argv.slice(2)) console.log(await ensureTool(name as ToolName));
}
