/**
 * Inspects and restores host paths (docs/internals/backups.md#what-is-saved). The restored files are unpacked next to
 * the host path and then renamed into place. If the host path is a mount point, the files are unpacked in a
 * subdirectory of the mount point and then moved up. Containers may be able to rename any of these directories, so all
 * changes go through descriptors.
 */
import * as fs from "node:fs";
import { basename, dirname, join } from "node:path/posix";
import { isSystemPath, normalizeHostPath, type PathInspection, pathsOverlap, savedFileName } from "#api/index.ts";
import { type DiskReserve, errorMessage, isWithin } from "#lib/base/index.ts";
import { createDiskGuard, renameDurablySync, syncDirectorySync } from "#lib/base/io.ts";
import { O } from "#lib/linux/index.ts";
import { mountPointsBelow, removeTreeSync, syncFileSystem } from "#lib/linux/io.ts";
import { isEffectivelyEmptyDirectory, restoreStagingName } from "../../storage/host-path-layout.ts";
import type {
  HostPathRestoreRequest,
  HostPathRestoreResult,
  HostPathRestoreStart,
  HostPathQuery,
} from "../../storage/storage-host.ts";
import { isHostDevice } from "./devices.ts";
import { withDirectoryFd } from "./directory-calls.ts";
import { pinPath, pinOrCreatePath, tracePath } from "./symlinks.ts";
import { readXattrs, writeXattrs } from "./tree/attributes.ts";

/** Name that the unpacked directory gets once it is complete and checked. */
const completeName = "complete";

export function inspectHostPaths({ paths, reserved }: HostPathQuery): readonly PathInspection[] {
  const inspect = (path: string): PathInspection => {
    const info = fs.statSync(path, { throwIfNoEntry: false });
    if (info === undefined) return { type: "Missing" };
    if (!info.isDirectory() && !info.isFile()) return { type: "Special" };
    const realPath = fs.realpathSync(path);
    if (isSystemPath(realPath)) return { type: "Unusable", reason: `it leads to the system path ${realPath}` };
    const overlapped = reserved.find((each) =>
      pathsOverlap(realPath, fs.existsSync(each) ? fs.realpathSync(each) : each),
    );
    if (overlapped !== undefined)
      return { type: "Unusable", reason: `it overlaps ${overlapped}, to which kubun writes` };
    return { type: info.isFile() ? "File" : "Directory" };
  };
  return paths.map((path) => {
    try {
      return inspect(path);
    } catch (error) {
      return { type: "Unusable", reason: errorMessage(error) };
    }
  });
}

export async function beginHostPathRestore(
  fill: HostPathRestoreRequest,
  reserves: readonly DiskReserve[],
): Promise<HostPathRestoreStart> {
  const { path, inner, sizeBytes, asideSuffix, reserved } = fill;
  if (path !== normalizeHostPath(path) || isSystemPath(path) || reserved.some((each) => pathsOverlap(path, each)))
    throw new Error(`${path} belongs to the system or to kubun, and cannot be restored`);
  if (fs.existsSync(join(path, restoreStagingName, completeName)) && (await isMountPoint(path))) {
    moveUp(realPathOf(path));
    return { state: "restored" };
  }
  const isOccupied = !isVacant(path);
  if (isOccupied && asideSuffix === undefined) return { state: "kept" };
  const real = realPathOf(path);
  const isInPlace = await isMountPoint(real);
  if (isInPlace && (isOccupied || fill.isFile)) {
    throw new Error(
      `${path} is a mount point, so its files cannot be set aside; stop its pods and empty it, or pass --path`,
    );
  }
  const stage = isInPlace
    ? join(real, restoreStagingName)
    : join(dirname(real), `.${basename(real)}${restoreStagingName}`);
  if (fs.existsSync(dirname(stage))) removeStage(stage);
  createDiskGuard(stage, reserves, `the disk of ${path} has too little free space`)(sizeBytes);
  for (const directory of [stage, join(stage, inner)]) {
    using parent = pinOrCreatePath(dirname(directory));
    // Keep other users of the host away from the files until they are checked.
    fs.mkdirSync(join(parent.path, basename(directory)), { mode: 0o700 });
  }
  return { state: "staged", stage };
}

/**
 * Moves the unpacked files into place. Returns "kept" if files have appeared at the path in the meantime and the
 * restore is not allowed to set them aside. A refusal describes the source, without a subject: "holds no file".
 */
export function commitHostPathRestore(fill: HostPathRestoreRequest, stagePath: string): HostPathRestoreResult {
  const { path, inner, isFile, asideSuffix } = fill;
  const real = realPathOf(path);
  using stage = pinPath(stagePath);
  using unpacked = pinPath(join(stagePath, inner));
  const source = isFile ? join(unpacked.path, savedFileName) : join(stage.path, inner);
  // The content comes from a node that may be compromised. A symlink here could point pods at any host path.
  const info = fs.lstatSync(source);
  if (!(isFile ? info.isFile() : info.isDirectory())) return { refusal: `holds no ${isFile ? "file" : "directory"}` };
  const locate = (each: string) => (isWithin(each, real) ? source + each.slice(real.length) : each);
  const linked = fill.mountPoints.find((relative) => !isWithin(tracePath(join(real, relative), locate).realPath, real));
  if (linked !== undefined) {
    return {
      refusal: `has a symbolic link in place of ${join(path, linked)}, which pods mount; to inspect its files, pass --path`,
    };
  }
  removePrivileges(unpacked.path);
  if (fill.isElsewhere && !isFile) adoptPermissions(unpacked.path, real);
  withDirectoryFd(stage.path, syncFileSystem);

  if (isWithin(stagePath, real)) {
    if (!isVacant(real)) return "kept";
    renameDurablySync(source, join(stage.path, completeName));
    moveUp(real);
    return "restored";
  }
  using parent = pinPath(dirname(real));
  const target = join(parent.path, basename(real));
  const isOccupied = !isVacant(target);
  if (isOccupied && asideSuffix === undefined) return "kept";
  if (isOccupied && fs.existsSync(target + asideSuffix))
    throw new Error(`${path + asideSuffix} already exists; move it first`);
  if (isOccupied) renameDurablySync(target, target + asideSuffix);
  else if (fs.existsSync(target)) fs.rmdirSync(target);
  renameDurablySync(source, target);
  return isOccupied ? "replaced" : "restored";
}

/** Gives `directory` the owner, mode and ACLs of the one that it replaces. A claim's own mode lets every user write. */
function adoptPermissions(directory: string, replaced: string): void {
  const info = fs.lstatSync(replaced, { throwIfNoEntry: false });
  if (!info?.isDirectory()) return fs.chmodSync(directory, fs.statSync(directory).mode & 0o7755);
  fs.chownSync(directory, info.uid, info.gid);
  writeXattrs(Buffer.from(`${directory}/.`), readXattrs(replaced));
  fs.chmodSync(directory, info.mode & 0o7777);
}

/** Removes a staged restore, unless part of it has already been moved into place. */
export function discardHostPathRestore(stage: string): void {
  if (!fs.existsSync(join(stage, completeName))) removeStage(stage);
}

function removeStage(stage: string): void {
  using parent = pinPath(dirname(stage));
  removeTreeSync(join(parent.path, basename(stage)));
  syncDirectorySync(parent.path);
}

const isMountPoint = async (path: string): Promise<boolean> => (await mountPointsBelow(path)).includes(path);

function isVacant(path: string): boolean {
  const info = fs.statSync(path, { throwIfNoEntry: false });
  if (info === undefined) return true;
  return (
    info.isDirectory() &&
    isEffectivelyEmptyDirectory(fs.readdirSync(path).filter((name) => name !== restoreStagingName))
  );
}

/** Moves the staged entries up into `realPath`. Safe to repeat after a crash. */
function moveUp(realPath: string): void {
  const stage = join(realPath, restoreStagingName);
  using target = pinPath(realPath);
  using complete = pinPath(join(stage, completeName));
  const { uid, gid, mode } = fs.statSync(complete.path);
  for (const name of fs.readdirSync(complete.path, { encoding: "buffer" })) {
    if (!isEffectivelyEmptyDirectory([name.toString()]))
      fs.renameSync(below(complete.path, name), below(target.path, name));
  }
  fs.chownSync(target.path, uid, gid);
  fs.chmodSync(target.path, mode & 0o7777);
  syncDirectorySync(target.path);
  removeStage(stage);
}

const below = (parent: string, name: Buffer): Buffer => Buffer.concat([Buffer.from(`${parent}/`), name]);

/**
 * Rejects symlinks in `path`, which pods or earlier restores may have planted. A top-level symlink such as `/home`,
 * which some distributions create, is allowed as a parent.
 */
function realPathOf(path: string): string {
  const { realPath, symlinks } = tracePath(path);
  const link = symlinks.find((each) => dirname(each.path) !== "/" || each.path === path);
  if (link !== undefined) throw new Error(`${link.path} is a symbolic link; specify the real directory with --path`);
  return realPath;
}

/**
 * Strips device nodes, setuid and setgid bits, and file capabilities, because other users of the host can reach a host
 * path.
 */
function removePrivileges(directory: string): void {
  const setIdBits = 0o6000;
  for (const name of fs.readdirSync(directory, { encoding: "buffer" })) {
    using stack = new DisposableStack();
    const fd = stack.adopt(fs.openSync(below(directory, name), O.PATH | fs.constants.O_NOFOLLOW), fs.closeSync);
    const self = `/proc/self/fd/${fd}`;
    const info = fs.fstatSync(fd);
    if (info.isDirectory()) removePrivileges(self);
    else if (isHostDevice(info.mode, info.rdev)) fs.unlinkSync(below(directory, name));
    else if (info.isFile() && (info.mode & 0o111) !== 0) {
      if ((info.mode & setIdBits) !== 0) fs.chmodSync(self, info.mode & 0o1777);
      const attributes = readXattrs(self);
      const kept = attributes.filter(([key]) => Buffer.from(key).toString() !== "security.capability");
      if (kept.length < attributes.length) writeXattrs(below(directory, name), kept);
    }
  }
}
