/** The device nodes of the host that a container gets. */
import { constants, readdirSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import { type DeviceMapping, RuntimeError } from "../../types.ts";
import type { DeviceNode } from "../kernel-mounts.ts";

/** Returns all devices below a directory of the host. A privileged container gets those of `/dev`. */
export function hostDevices(root = "/dev"): readonly DeviceNode[] {
  // The hidden directories of system containers hold a procfs, a sysfs and shared mounts.
  const left = new Set(["pts", "shm", "mqueue", "fd", "ptmx", "console", ".lxc", ".lxd-mounts", ".incus-mounts"]);
  const found: DeviceNode[] = [];
  const visit = (directory: string) => {
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      const path = join(directory, entry.name);
      if (directory === "/dev" && left.has(entry.name)) continue;
      if (entry.isDirectory()) visit(path);
      // In a system container, devices are bind mounts on regular files.
      else if (!entry.isSymbolicLink()) {
        const stats = statSync(path, { throwIfNoEntry: false });
        if (!stats?.isCharacterDevice() && !stats?.isBlockDevice()) continue;
        const { mode, rdev, uid, gid } = stats;
        found.push({ path, mode, device: rdev, ...((uid !== 0 || gid !== 0) && { owner: { uid, gid } }) });
      }
    }
  };
  visit(root);
  return found;
}

/** A directory stands for the devices in it, as in Docker and containerd. */
export function deviceNodesOf(
  { hostPath, containerPath, readOnly = false, mode = 0o666, uid, gid }: DeviceMapping,
  user: { readonly uid: number; readonly gid: number },
): readonly DeviceNode[] {
  const stats = statSync(hostPath);
  const found = stats.isDirectory()
    ? hostDevices(hostPath)
    : [{ path: hostPath, mode: stats.mode, device: stats.rdev }];
  if (!found[0]?.device)
    throw new RuntimeError("StartFailed", `${hostPath} is neither a device nor a directory with devices`);
  return found.map((each) => ({
    path: join(containerPath, relative(hostPath, each.path)),
    hostPath: each.path,
    mode: (each.mode & constants.S_IFMT) | mode,
    device: each.device,
    owner: { uid: uid ?? user.uid, gid: gid ?? user.gid },
    readOnly,
  }));
}
