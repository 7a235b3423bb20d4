/** Checks the host requirements at startup. Every message says how to fix the problem. */
import { existsSync, readFileSync, statfsSync } from "node:fs";
import { release } from "node:os";
import { loadFileSystem } from "#lib/linux/io.ts";
import { RuntimeError } from "../../types.ts";

export interface HostInfo {
  readonly platform: string;
  readonly uid: number;
  readonly kernelRelease: string;
  /** The contents of /proc/filesystems. */
  readonly fileSystems: string;
  /** The names in /proc/self/ns. */
  readonly namespaces: readonly string[];
  readonly hasControlGroups: boolean;
}

const kernelMin = [5, 12] as const;
const namespacesNeeded = ["net", "uts", "ipc", "pid", "mnt", "cgroup"];

export function readHostInfo(hasControlGroups: boolean): HostInfo {
  // Most distributions build overlayfs as a module, which /proc/filesystems lists only after its first use.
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

/** Throws `Unsupported` with a list of all unmet requirements. */
export function checkHost(input: HostInfo): void {
  const missing = findUnmetRequirements(input);
  if (missing.length === 0) return;
  const instead =
    input.uid === 0
      ? "or choose another runtime with --runtime docker"
      : 'without root, run "agent local create" for a cluster in Docker, or pass --runtime simulated to simulate containers';
  throw new RuntimeError("Unsupported", `the embedded runtime cannot run here: ${missing.join("; ")}; ${instead}`);
}

/** File systems that the kernel rejects as the upper directory of an overlay, by statfs(2) type. */
const unsupportedFileSystems: Readonly<Record<number, string>> = {
  0x79_4c_76_30: "overlayfs",
  0x69_69: "NFS",
  0xff_53_4d_42: "CIFS",
  0xfe_53_4d_42: "SMB",
  0x4d_44: "FAT",
  0x20_11_ba_b0: "exFAT",
  0xf1_5f: "eCryptfs",
};

/** Throws `Unsupported` if `directory` cannot hold the writable layers of containers. */
export function checkDirectory(directory: string): void {
  const name = unsupportedFileSystems[statfsSync(directory).type >>> 0];
  if (name === undefined) return;
  throw new RuntimeError(
    "Unsupported",
    `${directory} is on ${name}, which cannot hold the files of containers; choose a --data-dir on ext4, xfs or btrfs ` +
      "(in a container: on a volume)",
  );
}

export function findUnmetRequirements(input: HostInfo): readonly string[] {
  if (input.platform !== "linux") return [`it needs Linux, this is ${input.platform}`];
  const missing: string[] = [];
  if (input.uid !== 0) missing.push("it needs root: run it with sudo");
  const [major = 0, minor = 0] = input.kernelRelease.split(".").map(Number);
  if (major < kernelMin[0] || (major === kernelMin[0] && minor < kernelMin[1])) {
    missing.push(`it needs Linux ${kernelMin.join(".")} or later, this is ${input.kernelRelease}`);
  }
  if (!/\boverlay$/m.test(input.fileSystems)) missing.push("the kernel has no overlayfs: run `modprobe overlay`");
  const absent = namespacesNeeded.filter((name) => !input.namespaces.includes(name));
  if (absent.length > 0) missing.push(`the kernel lacks ${absent.join(", ")} namespaces`);
  if (!input.hasControlGroups) {
    missing.push("no cgroups are mounted: run `mount -t cgroup2 none /sys/fs/cgroup`");
  }
  return missing;
}
