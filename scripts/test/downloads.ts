/** Third-party tools that tests need. They are downloaded first, because the tests' namespaces have no network. */
import { existsSync } from "node:fs";
import { debianSkipReason } from "../debian.ts";
import { ensureFutureReleases, gitSkipReason } from "../other-versions.ts";
import { ensureGoModule, ensureGoProgram, findGo } from "../go-programs.ts";
import { ensurePythonPackages, type PythonPackages } from "../python-packages.ts";
import { ensureInstalled, ensureRuntime, ensureTool, type ToolName } from "../tools.ts";

interface Source {
  /** Returns why this machine cannot attempt the download, which skips the tests. A failed download fails the run. */
  skipReason(): string | undefined;
  ensure(): Promise<unknown>;
}

const fromDebian = (tool: ToolName): Source => ({ skipReason: debianSkipReason, ensure: () => ensureTool(tool) });

const fromPyPi = (name: PythonPackages): Source => ({
  skipReason: () => (Bun.which("python3") ? undefined : "python3 is not installed"),
  ensure: () => ensurePythonPackages(name),
});

const installed = (program: string, debianPackage: string): Source => ({
  skipReason: () => {
    if (Bun.which(program)) return undefined;
    return process.getuid?.() === 0 ? debianSkipReason() : `${program} is not installed`;
  },
  ensure: () => ensureInstalled(program, debianPackage),
});

/** Debian package names by command. */
const hostPrograms = {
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

const programsOfHosts: Source = {
  skipReason() {
    // Under systemd, apt would start these services on the contributor's machine.
    const missing = existsSync("/run/systemd/system") && ["firewalld", "dockerd"].find((each) => !Bun.which(each));
    if (missing) return `${missing} is not installed`;
    return Object.entries(hostPrograms)
      .map(([program, name]) => installed(program, name).skipReason())
      .find(Boolean);
  },
  async ensure() {
    for (const [program, name] of Object.entries(hostPrograms)) await ensureInstalled(program, name);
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
  "cni-plugins": fromDebian("cni-plugins"),
  iptables: installed("iptables", "iptables"),
  chromium: fromDebian("chromium"),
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
  curl: installed("curl", "curl"),
  iproute2: installed("tc", "iproute2"),
  skopeo: installed("skopeo", "skopeo"),
  bindfs: installed("bindfs", "bindfs"),
  restic: installed("restic", "restic"),
  docker: installed("dockerd", "docker.io"),
  "programs of hosts": programsOfHosts,
  "virtual machine": {
    skipReason: () => (process.arch === "x64" ? debianSkipReason() : "the virtual machine needs x86-64"),
    ensure: () => ensureTool("qemu").then(() => ensureTool("guest")),
  },
  "guest-apparmor": fromDebian("guest-apparmor"),
  "guest-docker": fromDebian("guest-docker"),
  "guest-network": fromDebian("guest-network"),
  "guest-nfs": fromDebian("guest-nfs"),
  deno: { skipReason: () => undefined, ensure: () => ensureRuntime("deno") },
  node: { skipReason: () => undefined, ensure: () => ensureRuntime("node") },
  "client-go": { skipReason: goSkipReason, ensure: () => ensureGoProgram("client-go") },
  "device-driver": { skipReason: goSkipReason, ensure: () => ensureGoProgram("device-driver") },
  "etcd-robustness": { skipReason: goSkipReason, ensure: () => ensureGoProgram("etcd-robustness") },
  "slow-server": { skipReason: goSkipReason, ensure: () => ensureGoProgram("slow-server") },
  "yaml-reader": { skipReason: goSkipReason, ensure: () => ensureGoProgram("yaml-reader") },
  "future releases": { skipReason: gitSkipReason, ensure: ensureFutureReleases },
  python: fromPyPi("clients"),
  "python servers": fromPyPi("servers"),
} as const satisfies Record<string, Source>;

export type Download = keyof typeof downloads;

function goSkipReason(): string | undefined {
  return Bun.which("go") ? undefined : debianSkipReason();
}
