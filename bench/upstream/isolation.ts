/**
 * Isolates each run in its own network, mount and PID namespaces and cgroup. Both systems can use their default paths
 * without changing the host, and all processes exit with the run.
 */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { mount } from "#lib/linux/io.ts";
import { MS } from "#lib/linux/index.ts";
import type { SystemName } from "./report.ts";
import type { BenchmarkGroup, BenchmarkSizes } from "./rows.ts";

export interface IsolatedRun {
  readonly system: SystemName;
  readonly sizes: BenchmarkSizes;
  readonly group: BenchmarkGroup;
}

export const nodeName = "bench";
export const nodeAddress = "192.168.77.2";

const gateway = "192.168.77.1";

export const resultsPath = (directory: string) => join(directory, "figures.json");

/** The kubelet removes cgroups of pods that it does not know, so it must not see the host's. */
export const cgroupRootOf = (directory: string) => `/${basename(directory)}`;

/**
 * Runs `script DIRECTORY INPUT`, and returns the JSON that it writes to `resultsPath(DIRECTORY)`. Keeps the directory
 * with the logs after a failure.
 */
export async function runIsolated<Results>(script: string, input: { readonly system: string }): Promise<Results> {
  const directory = mkdtempSync("/var/tmp/kubun-bench-upstream-");
  const groups = cgroupHierarchies().map((hierarchy) => join(hierarchy, cgroupRootOf(directory)));
  for (const group of groups) createGroup(group);
  const namespaces = ["--net", "--uts", "--mount-proc", "--pid", "--kill-child"];
  // The shell is process 1, and reaps orphans.
  const command = ["sh", "-c", '"$@"; exit $?', "sh", process.execPath, script];
  const child = Bun.spawn(["unshare", ...namespaces, ...command, directory, JSON.stringify(input)], {
    stdio: ["ignore", "inherit", "inherit"],
  });
  const interrupt = () => child.kill("SIGKILL");
  process.once("SIGINT", interrupt);
  const code = await child.exited;
  process.off("SIGINT", interrupt);
  for (const group of groups) await removeGroup(group);
  if (code !== 0) throw new Error(`the turn of ${input.system} has failed; its logs are in ${directory}/var/log`);
  const results = JSON.parse(readFileSync(resultsPath(directory), "utf8")) as Results;
  rmSync(directory, { recursive: true });
  return results;
}

/**
 * Sysctls that the kubelet would change for the whole host. It sees these values in files mounted over the real ones.
 */
const kernelSettings = {
  "vm/overcommit_memory": 1,
  "vm/panic_on_oom": 0,
  "kernel/panic": 10,
  "kernel/panic_on_oops": 1,
  "kernel/keys/root_maxkeys": 1_000_000,
  "kernel/keys/root_maxbytes": 25_000_000,
};

/** Sets up mounts, sysctls and networking. Call it only inside the new namespaces. */
export async function setUpNamespaces(directory: string): Promise<void> {
  const own = (path: string) => {
    mkdirSync(join(directory, path), { recursive: true });
    return join(directory, path);
  };
  for (const target of ["/var/lib", "/var/log"]) mount({ source: own(target), target, flags: MS.BIND });
  for (const target of ["/etc", "/usr/libexec"].filter((path) => existsSync(path))) {
    const data = `lowerdir=${target},upperdir=${own(target)},workdir=${own(`work${target}`)}`;
    mount({ source: "overlay", target, type: "overlay", data });
  }
  mount({ source: "tmpfs", target: "/run", type: "tmpfs" });
  const settings = Object.entries(kernelSettings).map(([name, value]) => [`/proc/sys/${name}`, `${value}\n`] as const);
  for (const [target, text] of settings.filter(([path]) => existsSync(path))) {
    const source = join(own("settings"), basename(target));
    writeFileSync(source, text);
    mount({ source, target, flags: MS.BIND });
  }
  rmSync("/etc/resolv.conf", { force: true });
  writeFileSync("/etc/resolv.conf", `nameserver ${gateway}\n`);
  writeFileSync("/proc/sys/kernel/hostname", nodeName);
  const network = [
    "link set lo up",
    "link add eth0 up type veth peer name gateway",
    "link set gateway up",
    `address add ${nodeAddress}/24 dev eth0`,
    `route add default via ${gateway}`,
  ];
  await mustRun(["ip", "-batch", "-"], { stdin: network.join("\n") });
}

function cgroupHierarchies(): readonly string[] {
  const root = "/sys/fs/cgroup";
  const directories = existsSync(join(root, "cgroup.procs"))
    ? [root]
    : readdirSync(root).map((name) => join(root, name));
  return [...new Set(directories.map((path) => realpathSync(path)))];
}

function createGroup(group: string): void {
  mkdirSync(group);
  // In cgroup v1, a new cpuset is empty.
  for (const file of ["cpuset.cpus", "cpuset.mems"].filter((name) => existsSync(join(group, "..", name)))) {
    writeFileSync(join(group, file), readFileSync(join(group, "..", file)));
  }
}

async function removeGroup(group: string): Promise<void> {
  for (const entry of readdirSync(group, { withFileTypes: true })) {
    if (entry.isDirectory()) await removeGroup(join(group, entry.name));
  }
  // After an interrupt, processes may still be exiting.
  while (readFileSync(join(group, "cgroup.procs"), "utf8") !== "") await Bun.sleep(20);
  rmdirSync(group);
}
