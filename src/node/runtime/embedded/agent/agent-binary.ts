/**
 * Gives the shim a read-only view of the agent binary.
 *
 * A privileged container in the host's PID namespace can open the shim's `/proc/<pid>/exe`. Through a read-only mount,
 * that path cannot be opened for writing.
 */
import { closeSync, openSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { bindWithAttributes, mount, unmount } from "#lib/linux/io.ts";
import { MOUNT_ATTR, MS } from "#lib/linux/index.ts";

export const protectedBinaryPath = (runDirectory: string) => join(runDirectory, "agent");

/** Returns `command` with the protected executable. Idempotent, and remounts after the binary is upgraded. */
export function protectBinary(command: readonly string[], runDirectory: string): readonly string[] {
  const [executable = "", ...rest] = command;
  const target = protectedBinaryPath(runDirectory);
  const present = statSync(target, { throwIfNoEntry: false });
  const own = statSync(executable);
  // The mount point is an empty file, so if the path has the binary's own inode, the binary is already mounted.
  if (present?.ino === own.ino && present.dev === own.dev) return [target, ...rest];
  // Unmount an older binary. This does not affect the processes that are running it.
  unmount(target);
  rmSync(target, { force: true });
  closeSync(openSync(target, "w", 0o500));
  bindWithAttributes(executable, target, {
    set: MOUNT_ATTR.RDONLY | MOUNT_ATTR.NOSUID | MOUNT_ATTR.NODEV,
    propagation: MS.PRIVATE,
  });
  return [target, ...rest];
}

export function releaseBinary(runDirectory: string): void {
  const target = protectedBinaryPath(runDirectory);
  unmount(target);
  rmSync(target, { force: true });
}

/** Mounts the sandbox's /dev/shm. */
export function mountShm(path: string): void {
  mount({
    source: "shm",
    target: path,
    type: "tmpfs",
    flags: MS.NOSUID | MS.NODEV | MS.NOEXEC,
    data: "mode=1777,size=65536k",
  });
}
