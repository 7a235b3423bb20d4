import { existsSync } from "node:fs";

/**
 * Returns the directory of a running pod's cgroup; with cgroup v1, the one in the `pids` hierarchy. Does not search
 * `/sys/fs/cgroup`, where concurrent tests remove directories.
 */
export function podCgroup(uid: string): string {
  const candidates = ["/sys/fs/cgroup", "/sys/fs/cgroup/pids"].flatMap((root) =>
    ["", "/burstable", "/besteffort"].map((qosClass) => `${root}/kubepods${qosClass}/pod${uid}`),
  );
  const found = candidates.find((path) => existsSync(path));
  if (found === undefined) throw new Error(`pod ${uid} has no cgroup`);
  return found;
}
