/**
 * Lets a backup read an unchanging volume in place, which saves the time and disk space of a copy. Equal fingerprints
 * before and after prove that the backup is point-in-time consistent
 * (docs/internals/backups.md#reading-idle-volumes-in-place).
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync } from "node:fs";
import { MOUNT_ATTR, MS } from "#lib/linux/index.ts";
import { bindWithAttributes, syncFileSystem, SystemCallError } from "#lib/linux/io.ts";
import type { IdleVolumeMounts } from "../../storage/storage-host.ts";
import { isSubvolume } from "./btrfs.ts";
import { withDirectoryFd } from "./directory-calls.ts";
import { pinMountSources } from "./symlinks.ts";
import { mmapWritesUpdateMtime, SourceTree } from "./tree/source-tree.ts";

/**
 * Without NOSYMFOLLOW, a container could redirect the reader out of the volume by replacing a directory with a symlink.
 */
const viewAttributes = {
  set: MOUNT_ATTR.RDONLY | MOUNT_ATTR.NOSUID | MOUNT_ATTR.NODEV | MOUNT_ATTR.NOEXEC | MOUNT_ATTR.NOSYMFOLLOW,
  propagation: MS.PRIVATE,
  isRecursiveReadOnly: true,
};

export function mountIdleVolumes({ directories: wanted, changedBeforeMs }: IdleVolumeMounts): string | undefined {
  if (!wanted.every(({ from }) => existsSync(from))) return undefined;
  using stack = new DisposableStack();
  const directories = pinMountSources(wanted, stack);
  const sources = directories.map(({ from }) => from);
  // Subvolumes are snapshotted instead, because a snapshot costs nothing and is unaffected by later writes.
  if (!sources.every((from) => mmapWritesUpdateMtime(from) && !isSubvolume(from))) return undefined;
  // A write through mmap updates the timestamp only if the page was clean, so write back all pages first.
  for (const from of sources) withDirectoryFd(from, syncFileSystem);
  const fingerprint = directoryFingerprintOf(sources, changedBeforeMs);
  if (fingerprint === undefined) return undefined;
  try {
    for (const { from, to } of directories) {
      mkdirSync(to, { recursive: true, mode: 0o700 });
      bindWithAttributes(from, to, viewAttributes);
    }
  } catch (error) {
    // This mount needs root and Linux 5.14. If either is missing, the caller makes a copy instead.
    if (error instanceof SystemCallError) return undefined;
    throw error;
  }
  return fingerprint;
}

export function directoryFingerprintOf(directories: readonly string[], changedBeforeMs: number): string | undefined {
  const hash = createHash("sha256");
  for (const directory of directories) {
    if (!existsSync(directory)) return undefined;
    using tree = new SourceTree(directory);
    for (const { path, stamp, changedMs } of tree.entries()) {
      if (changedMs >= changedBeforeMs) return undefined;
      hash.update(`${path}\0${stamp}\0`, "latin1");
    }
  }
  return hash.digest("hex");
}
