/**
 * Tells a local volume from an empty stand-in, such as the directory that a snapshot of the host leaves in place of a
 * btrfs subvolume. A marker beside the volume, where no pod sees it, names the directory's inode.
 *
 * Another directory is accepted if it has files, because someone has copied the volume or put it back. It is also
 * accepted if it has the modification time at which the volume was last seen empty, as a faithful copy does.
 */
import { existsSync, readFileSync, statSync } from "node:fs";
import { basename, dirname } from "node:path/posix";
import * as v from "valibot";
import { equalJson } from "#lib/base/index.ts";
import { replaceFileSync } from "#lib/base/io.ts";
import { type Infer, tryDecodeJson } from "#lib/base/schema/index.ts";
import { readDirectoryBatch } from "#lib/linux/io.ts";
import { isVolumeDirectoryName, localDirectories, siblingPath } from "../../storage/local-directories.ts";
import { withDirectoryFd } from "./directory-calls.ts";

const markerSchema = v.object({
  /** The inode's number and birth time, because numbers are reused. */
  inode: v.string(),
  /** The directory's modification time while it is empty, in the whole seconds that tar keeps. */
  emptySince: v.optional(v.number()),
});
type Marker = Infer<typeof markerSchema>;

/** A file that is created in the same second would not change `emptySince`. */
const settleSeconds = 2;

/** Declares that `directory` is the volume or snapshot at `path`, or will be once it is renamed. */
export function markVolume(path: string, directory = path): void {
  if (hasMarker(path)) writeMarker(path, observe(directory).marker);
}

/** Returns false for a missing directory. Updates the marker of a directory that it accepts. */
export function isStandIn(path: string): boolean {
  if (!hasMarker(path) || !statSync(path, { throwIfNoEntry: false })?.isDirectory()) return false;
  const file = siblingPath(path, "identity");
  const recorded = existsSync(file) ? tryDecodeJson(markerSchema, readFileSync(file)) : undefined;
  const { marker, isEmpty, modifiedSeconds } = observe(path);
  if (isEmpty && marker.inode !== recorded?.inode && modifiedSeconds !== recorded?.emptySince) return true;

  try {
    if (!equalJson(marker, recorded)) writeMarker(path, marker);
  } catch {
    // The disk is full or read-only. The volume is usable, and the next call tries again.
  }
  return false;
}

/** Temporary copies have no marker. */
const hasMarker = (path: string): boolean =>
  isVolumeDirectoryName(basename(path)) && Object.values(localDirectories).includes(basename(dirname(path)));

function observe(directory: string) {
  // The time is read first, so that it is never newer than the emptiness that it stands for.
  const { ino, birthtimeNs, mtimeMs } = statSync(directory, { bigint: true });
  const names = withDirectoryFd(directory, readDirectoryBatch)?.names ?? [];
  const isEmpty = names.every((name) => name.toString() === "lost+found");
  const modifiedSeconds = Number(mtimeMs / 1000n);
  const isSettled = Math.abs(Date.now() / 1000 - modifiedSeconds) > settleSeconds;
  const marker: Marker = {
    inode: `${ino}:${birthtimeNs}`,
    ...(isEmpty && isSettled && { emptySince: modifiedSeconds }),
  };
  return { marker, isEmpty, modifiedSeconds };
}

function writeMarker(path: string, marker: Marker): void {
  const file = siblingPath(path, "identity");
  replaceFileSync(file, JSON.stringify(marker), { temporary: `${file}.${process.pid}` });
}
