/** Third-party tools that tests need. They are downloaded first, because the tests' namespaces have no network. */
import { existsSync } from "node:fs";
import { debianSkipReason } from "../debian.ts";
import { ensureFutureRelease, gitSkipReason } from "../other-versions.ts";
import { ensureGoModule, ensureGoBinary, findGo } from "../go-binaries.ts";
import { ensurePythonPackages, type PythonPackages } from "../python-packages.ts";
import { ensureOldBinaries, releasedCommits, unreleasedCommits } from "../released-commits.ts";
import {
  type CommandPackage,
  type CondaPackage,
  ensureCommands,
  ensureCondaPackage,
  ensureInstalled,
  ensureNpmCache,
  ensureDeno,
  ensureTool,
  hasCommands,
  type ToolName,
} from "../tools.ts";
import { writeFastRestic } from "./fast-restic.ts";

interface Source {
  /** Returns why this machine cannot attempt the download, which skips the tests. A failed download fails the run. */
  skipReason(): string | undefined;
  ensure(): Promise<unknown>;
  /** Set if `ensure` installs packages on this machine. */
  readonly changesHost?: true;
}

const fromDebian = (tool: ToolName): Source => ({ skipReason: debianSkipReason, ensure: () => ensureTool(tool) });

const fromCondaForge = (name: CondaPackage): Source => ({
  skipReason: () => (Bun.which("micromamba") ? undefined : "micromamba is not installed"),
  ensure: () => ensureCondaPackage(name),
});

const fromPyPi = (name: PythonPackages): Source => ({
  skipReason: () => (Bun.which("python3") ? undefined : "python3 is not installed"),
  ensure: () => ensurePythonPackages(name),
});

const onPath = (name: CommandPackage): Source => ({
  skipReason: () => (hasCommands(name) ? undefined : debianSkipReason()),
  ensure: () => ensureCommands(name),
});

const installed = (binary: string, debianPackage: string): Source => ({
  changesHost: true,
  skipReason: () => {
    if (Bun.which(binary)) return undefined;
    return process.getuid?.() === 0 ? debianSkipReason() : `${binary} is not installed`;
  },
  ensure: () => ensureInstalled(binary, debianPackage),
});

/** Debian package names by command. */
const hostBinaries = {
  ufw: "ufw",
  nft: "nftables",
  dnsmasq: "dnsmasq-base",
  wg: "wireguard-tools",
  "wireguard-go": "wireguard-go",
  "dbus-daemon": "dbus",
  firewalld: "firewalld",
  ip: "iproute2",
  dhclient: "isc-dhcp-client",
  dockerd: "docker.io",
  strace: "strace",
};

const binariesOfHosts: Source = {
  changesHost: true,
  skipReason() {
    // Under systemd, apt would start these services on the contributor's machine.
    const missing = existsSync("/run/systemd/system") && ["firewalld", "dockerd"].find((each) => !Bun.which(each));
    if (missing) return `${missing} is not installed`;
    return Object.entries(hostBinaries)
      .map(([binary, name]) => installed(binary, name).skipReason())
      .find(Boolean);
  },
  async ensure() {
    for (const [binary, name] of Object.entries(hostBinaries)) await ensureInstalled(binary, name);
    // The installed package would take over /etc/resolv.conf.
    await ensureTool("resolved");
    await ensureTool("nginx");
  },
};

export const downloads = {
  kubectl: fromDebian("kubectl"),
  busybox: fromDebian("busybox"),
  bubblewrap: fromDebian("bubblewrap"),
  registry: fromDebian("registry"),
  etcd: fromDebian("etcd"),
  etcdctl: fromDebian("etcdctl"),
  alertmanager: fromDebian("alertmanager"),
  faketime: fromDebian("faketime"),
  containerd: fromDebian("containerd"),
  "kubernetes server": fromCondaForge("kubernetes-server"),
  traefik: fromCondaForge("traefik"),
  "oauth2-proxy": fromCondaForge("oauth2-proxy"),
  builder: fromDebian("builder"),
  gitea: fromCondaForge("gitea"),
  minio: fromCondaForge("minio-server"),
  ntfy: fromCondaForge("ntfy"),
  "rest-server": fromDebian("rest-server"),
  sshd: fromDebian("sshd"),
  tinyproxy: fromDebian("tinyproxy"),
  "newest restic": fromDebian("restic-newest"),
  jq: onPath("jq"),
  "cni-plugins": fromDebian("cni-plugins"),
  iptables: installed("iptables", "iptables"),
  chromium: fromDebian("chromium"),
  firefox: fromCondaForge("firefox"),
  gtk: fromDebian("gtk"),
  nginx: { skipReason: debianSkipReason, ensure: () => ensureTool("nginx").then(() => ensureTool("nginx-stream")) },
  caddy: fromDebian("caddy"),
  knot: fromDebian("knot"),
  applications: fromDebian("applications"),
  "docker-compose": fromDebian("docker-compose"),
  go: { skipReason: goSkipReason, ensure: findGo },
  pebble: { skipReason: goSkipReason, ensure: () => ensureGoModule("pebble") },
  h2spec: { skipReason: goSkipReason, ensure: () => ensureGoModule("h2spec") },
  nfpm: { skipReason: goSkipReason, ensure: () => ensureGoModule("nfpm") },
  rpm: installed("rpm", "rpm"),
  curl: onPath("curl"),
  iproute2: installed("tc", "iproute2"),
  skopeo: installed("skopeo", "skopeo"),
  btrfs: onPath("btrfs-progs"),
  bindfs: onPath("bindfs"),
  restic: onPath("restic"),
  "fast restic": {
    ...onPath("restic"),
    ensure: () => ensureCommands("restic").then(writeFastRestic),
  },
  docker: installed("dockerd", "docker.io"),
  "host binaries": binariesOfHosts,
  "virtual machine": {
    skipReason: () => (process.arch === "x64" ? debianSkipReason() : "the virtual machine needs x86-64"),
    ensure: () => ensureTool("qemu").then(() => ensureTool("guest")),
  },
  "guest-apparmor": fromDebian("guest-apparmor"),
  "guest-containerd": fromDebian("guest-containerd"),
  "guest-file-systems": fromDebian("guest-file-systems"),
  "guest-lxc": fromDebian("guest-lxc"),
  "guest-newest-kernel": fromDebian("guest-newest-kernel"),
  "guest-selinux": fromDebian("guest-selinux"),
  "guest-docker": fromDebian("guest-docker"),
  "guest-network": fromDebian("guest-network"),
  "guest-smb": fromDebian("guest-smb"),
  "guest-nfs": fromDebian("guest-nfs"),
  "npm cache": { skipReason: () => undefined, ensure: ensureNpmCache },
  deno: { skipReason: () => undefined, ensure: ensureDeno },
  "client-go": { skipReason: goSkipReason, ensure: () => ensureGoBinary("client-go") },
  "device-driver": { skipReason: goSkipReason, ensure: () => ensureGoBinary("device-driver") },
  "etcd-robustness": { skipReason: goSkipReason, ensure: () => ensureGoBinary("etcd-robustness") },
  "slow-server": { skipReason: goSkipReason, ensure: () => ensureGoBinary("slow-server") },
  "yaml-reader": { skipReason: goSkipReason, ensure: () => ensureGoBinary("yaml-reader") },
  "future release": { skipReason: gitSkipReason, ensure: ensureFutureRelease },
  "released commits": { skipReason: () => undefined, ensure: () => ensureOldBinaries(releasedCommits) },
  "unreleased commits": { skipReason: () => undefined, ensure: () => ensureOldBinaries(unreleasedCommits) },
  python: fromPyPi("clients"),
  "python servers": fromPyPi("servers"),
} as const satisfies Record<string, Source>;

export type Download = keyof typeof downloads;

function goSkipReason(): string | undefined {
  return Bun.which("go") ? undefined : debianSkipReason();
}
