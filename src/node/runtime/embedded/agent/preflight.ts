/** What a host must have, checked once; every message says what to do. */
import { existsSync, readFileSync } from "node:fs";
import { release } from "node:os";
import { loadFileSystem } from "#lib/linux/io.ts";
import { RuntimeError } from "../../types.ts";

export interface HostFacts {
  readonly platform: string;
  readonly uid: number;
  readonly kernelRelease: string;
  /** `fileSystems` is the text of /proc/filesystems. */
  readonly fileSystems: string;
  /** `namespaces` has the names below /proc/self/ns. */
  readonly namespaces: readonly string[];
  readonly hasControlGroups: boolean;
}

const kernelMin = [5, 12] as const;
const namespacesNeeded = ["net", "uts", "ipc", "pid", "mnt", "cgroup"];

export function readHostFacts(hasControlGroups: boolean): HostFacts {
  // Most distributions have it as a module, which /proc/filesystems lists only after its first use.
  if (process.platform === "linux") loadFileSystem("overlay");
  return {
    platform: process.platform,
    uid: process.getuid?.() ?? -1,
    kernelRelease: release(),
    fileSystems: existsSync("/proc/filesystems") ? readFileSync("/proc/filesystems", "utf8") : "",
    namespaces: namespacesNeeded.filter((name) => existsSync(`/proc/self/ns/${name}`)),
    hasControlGroups,
  };
}

/** Throws Unsupported naming everything that is missing, not only the first thing. */
export function checkHost(facts: HostFacts): void {
  const missing = findMissing(facts);
  if (missing.length === 0) return;
  const instead = "or choose another runtime with --runtime docker";
  throw new RuntimeError("Unsupported", `the embedded runtime cannot run here: ${missing.join("; ")}; ${instead}`);
}

export function findMissing(facts: HostFacts): readonly string[] {
  if (facts.platform !== "linux") return [`it needs Linux, this is ${facts.platform}`];
  const missing: string[] = [];
  if (facts.uid !== 0) missing.push("it needs root: run it with sudo");
  const [major = 0, minor = 0] = facts.kernelRelease.split(".").map(Number);
  if (major < kernelMin[0] || (major === kernelMin[0] && minor < kernelMin[1])) {
    missing.push(`it needs Linux ${kernelMin.join(".")} or later, this is ${facts.kernelRelease}`);
  }
  if (!/\boverlay$/m.test(facts.fileSystems)) missing.push("the kernel has no overlayfs: run `modprobe overlay`");
  const absent = namespacesNeeded.filter((name) => !facts.namespaces.includes(name));
  if (absent.length > 0) missing.push(`the kernel lacks ${absent.join(", ")} namespaces`);
  if (!facts.hasControlGroups) {
    missing.push("no control groups are mounted: run `mount -t cgroup2 none /sys/fs/cgroup`");
  }
  return missing;
}
