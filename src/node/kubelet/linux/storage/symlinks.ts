/**
 * Resolves host paths whose symlinks may be hostile, and pins the result
 * (docs/internals/volumes.md#symlinks-in-host-paths).
 */
import { closeSync, lstatSync, mkdirSync, readlinkSync, type Stats } from "node:fs";
import { basename, dirname, join } from "node:path/posix";
import { syncDirectorySync } from "#lib/base/io.ts";
import { bindMountPrivate, openWithoutSymlinks } from "#lib/linux/io.ts";
import type { LocalCopyPaths, PathTrace, ResolvedPath, Symlink } from "../../storage/storage-host.ts";

/** As in the kernel; see path_resolution(7). */
const symlinksMax = 40;

/**
 * Implements `StorageHost.tracePath`.
 *
 * @param locate returns where the file for a path is now, if it has not been moved into place yet
 */
export function tracePath(start: string, locate = (path: string) => path): PathTrace {
  const symlinks: Symlink[] = [];
  let followed = 0;
  let isUserWritable = false;
  const resolve = (from: string, relative: string): string =>
    relative.split("/").reduce(step, relative.startsWith("/") ? "/" : from);
  function step(directory: string, name: string): string {
    const parent = statIfPresent(locate(directory));
    isUserWritable ||= parent !== undefined && (isOtherUser(parent) || (parent.mode & 0o022) !== 0);
    const path = join(directory, name);
    const info = statIfPresent(locate(path));
    if (!info?.isSymbolicLink()) return path;
    if (++followed > symlinksMax) throw new Error(`${start} has too many levels of symbolic links`);
    const target = resolve(directory, readlinkSync(locate(path)));
    symlinks.push({ path, target, changesOwner: isOtherUser(info) && statIfPresent(locate(target))?.uid !== info.uid });
    return target;
  }
  return { realPath: resolve("/", start), symlinks, isUserWritable };
}

const isOtherUser = ({ uid }: Stats): boolean => uid !== 0 && uid !== process.getuid?.();

/** Ignores errors, such as those of a broken mount. They recur when the path is used. */
function statIfPresent(path: string): Stats | undefined {
  try {
    return lstatSync(path, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

export interface PinnedPath extends Disposable {
  /** Leads to the same file until it is disposed, whatever is renamed. Valid only in this process. */
  readonly path: string;
}

/** @throws SystemCallError with ELOOP if any part of the path is a symlink */
export function pinPath(realPath: string): PinnedPath {
  const fd = openWithoutSymlinks(realPath);
  return { path: `/proc/self/fd/${fd}`, [Symbol.dispose]: () => closeSync(fd) };
}

export const pinPathIfResolved = ({ path, isResolved }: ResolvedPath): PinnedPath =>
  isResolved ? pinPath(path) : { path, [Symbol.dispose]() {} };

/** Like `pinPath`, but first creates the missing directories, durably. */
export function pinOrCreatePath(realPath: string): PinnedPath {
  if (statIfPresent(realPath) === undefined) {
    using parent = pinOrCreatePath(dirname(realPath));
    mkdirSync(join(parent.path, basename(realPath)), { recursive: true, mode: 0o755 });
    syncDirectorySync(parent.path);
  }
  return pinPath(realPath);
}

/** Pins the sources of a copy until `stack` is disposed. */
export const pinMountSources = <T extends Pick<LocalCopyPaths, "from" | "isResolved">>(
  directories: readonly T[],
  stack: DisposableStack,
): readonly T[] =>
  directories.map((each) => (each.isResolved ? { ...each, from: stack.use(pinPath(each.from)).path } : each));

export function bindMountResolvedPath(source: ResolvedPath, target: string): void {
  using pinned = pinPathIfResolved(source);
  bindMountPrivate(pinned.path, target);
}
