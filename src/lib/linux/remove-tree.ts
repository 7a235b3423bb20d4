/**
 * Recursive removal that never follows symbolic links or enters mounts, even bind mounts from the same device.
 *
 * A container may have written the tree. `fs.rm` takes quadratic time in its depth, and fails on files protected with
 * `chattr`. This walk takes linear time, and needs no disk space. Like fts(3), it keeps only the current directory open,
 * and checks that `..` leads back to the directory that it came from.
 */
import { closeSync, constants, fstatSync, lstatSync, openSync, readdirSync, rmdirSync, unlinkSync } from "node:fs";
import { rmdir, unlink } from "node:fs/promises";
import { dirname } from "node:path";
import { isWithin } from "#lib/base/index.ts";
import { syncDirectorySync } from "#lib/base/io.ts";
import { mountPointsBelow, mountPointsBelowSync, resolveParents, resolveParentsSync } from "./mounts.ts";
import { entryPath, readDirectoryBatch } from "./read-directory.ts";
import { Arena, trySystemCall } from "./system-call.ts";

/** A directory is read again if it is not empty, because some file systems renumber the entries after a removal. */
const passesMax = 32;
const SEEK_SET = 0;

/** From <linux/fs.h>. */
const FS_IOC_GETFLAGS = 0x80086601;
const FS_IOC_SETFLAGS = 0x40086602;
const FS_IMMUTABLE_FL = 0x10;
const FS_APPEND_FL = 0x20;

/** Does nothing for a missing path. If something is mounted in the tree, it removes the rest and rejects with EBUSY. */
export async function removeTree(path: string): Promise<void> {
  throwIfMounted(await removeTreeExceptMounts(path));
}

/** Like `removeTree`, but blocks the thread. */
export function removeTreeSync(path: string): void {
  const mounts = mountPointsBelowSync(path);
  const parts = mounts.length === 0 ? [path] : partsAround(resolveParentsSync(path), mounts);
  for (const part of parts) removeUnmountedSync(part);
  throwIfMounted(mounts);
}

/** Like `removeTreeSync`, but the removal survives a power failure. A missing path costs no disk sync. */
export function removeTreeDurablySync(path: string): void {
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return;
  removeTreeSync(path);
  syncDirectorySync(dirname(path));
}

/** Removes everything except mount points, their contents and their parent directories. Returns the mount points. */
export async function removeTreeExceptMounts(path: string): Promise<readonly string[]> {
  const mounts = await mountPointsBelow(path);
  const parts = mounts.length === 0 ? [path] : partsAround(await resolveParents(path), mounts);
  for (const part of parts) await removeUnmounted(part);
  return mounts;
}

/** Throws an EBUSY error if the list of mount points is not empty. */
export function throwIfMounted([mount]: readonly string[]): void {
  if (mount === undefined) return;
  const message = `a file system is mounted at ${mount}; unmount it`;
  throw Object.assign(new Error(message), { code: "EBUSY" });
}

/** Returns the largest subtrees of `path` that contain none of the `mounts`. */
function partsAround(path: string, mounts: readonly string[]): readonly string[] {
  if (mounts.includes(path)) return [];
  const isAboveMount = mounts.some((mount) => isWithin(mount, path));
  if (!isAboveMount || !lstatSync(path, { throwIfNoEntry: false })?.isDirectory()) return [path];
  return readdirSync(path).flatMap((name) => partsAround(`${path}/${name}`, mounts));
}

/** The calls that can be slow. The walk leaves them to its caller, and gets back one error or undefined per path. */
type Walk<T> = Generator<{ readonly call: "unlink" | "rmdir"; readonly paths: readonly Buffer[] }, T, unknown[]>;

export async function removeUnmounted(path: string | Buffer): Promise<void> {
  const steps = walk(Buffer.from(path));
  for (let step = steps.next(); !step.done;) {
    const remove = step.value.call === "unlink" ? unlink : rmdir;
    step = steps.next(await Promise.all(step.value.paths.map((each) => remove(each).catch((error: unknown) => error))));
  }
}

/** Like `removeTreeSync`, for a tree that is known to contain no mounts. */
export function removeUnmountedSync(path: string | Buffer): void {
  const steps = walk(Buffer.from(path));
  for (let step = steps.next(); !step.done;) {
    const remove = step.value.call === "unlink" ? unlinkSync : rmdirSync;
    step = steps.next(step.value.paths.map((each) => errorOf(() => remove(each))));
  }
}

/** A directory between the root and the current one. */
interface Level {
  /** The whole path for the root. */
  readonly name: Buffer;
  readonly inode: string;
  readonly pass: number;
  offset: bigint;
  /** The remaining subdirectories of the current batch. */
  subdirectories: Buffer[];
}

function* walk(root: Buffer): Walk<void> {
  const levels: Level[] = [];
  let current: number | undefined;
  const moveTo = (fd: number | undefined): void => {
    if (current !== undefined) closeSync(current);
    current = fd;
  };
  const enter = (name: Buffer, pass: number): void => {
    const error = errorOf(() => moveTo(open(pathIn(current, name), constants.O_DIRECTORY)));
    if (error) ignoreMissing(error);
    else levels.push({ name, inode: inodeOf(current!), pass, offset: 0n, subdirectories: [] });
  };
  const returnTo = (parent: Level | undefined): void => {
    moveTo(parent && open(pathIn(current, Buffer.from("..")), constants.O_DIRECTORY));
    if (parent === undefined) return;
    if (inodeOf(current!) !== parent.inode)
      throw new Error(`a directory in ${String(root)} was moved during its removal`);
    trySystemCall("lseek", current!, parent.offset, SEEK_SET);
  };
  try {
    for (const name of yield* unlinkFiles(undefined, [root])) enter(name, 1);
    for (let level = levels.at(-1); level; level = levels.at(-1)) {
      if (level.subdirectories.length > 0) {
        enter(level.subdirectories.pop()!, 1);
        continue;
      }
      const batch = readDirectoryBatch(current!);
      if (batch !== undefined) {
        level.offset = batch.offset;
        level.subdirectories = yield* unlinkFiles(current, batch.names);
        continue;
      }
      levels.pop();
      returnTo(levels.at(-1));
      const [error] = yield { call: "rmdir", paths: [pathIn(current, level.name)] };
      if (codeOf(error) === "ENOTEMPTY" && level.pass < passesMax) enter(level.name, level.pass + 1);
      else ignoreMissing(error);
    }
  } catch (error) {
    if (error instanceof Error)
      error.message = error.message.replace(/\/proc\/self\/fd\/\d+/, () => `${String(root)}/**`);
    throw error;
  } finally {
    moveTo(undefined);
  }
}

/** Returns the names that are directories. */
function* unlinkFiles(directory: number | undefined, names: readonly Buffer[]): Walk<Buffer[]> {
  const paths = names.map((name) => pathIn(directory, name));
  let errors = yield { call: "unlink", paths };
  const refused = paths.filter((_, index) => codeOf(errors[index]) === "EPERM");
  if (refused.length > 0) {
    if (directory !== undefined) unprotect(directory);
    for (const path of refused) unprotectPath(path);
    errors = yield { call: "unlink", paths };
  }
  for (const error of errors) if (codeOf(error) !== "EISDIR") ignoreMissing(error);
  return names.filter((_, index) => codeOf(errors[index]) === "EISDIR");
}

const pathIn = (directory: number | undefined, name: Buffer): Buffer =>
  directory === undefined ? name : entryPath(directory, name);

const open = (path: Buffer, flags = 0): number =>
  openSync(path, flags | constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);

function inodeOf(fd: number): string {
  const { dev, ino } = fstatSync(fd, { bigint: true });
  return `${dev}:${ino}`;
}

function unprotectPath(path: Buffer): void {
  const info = lstatSync(path);
  if (!info.isFile() && !info.isDirectory()) return;
  const fd = open(path);
  unprotect(fd);
  closeSync(fd);
}

/** Clears the immutable and append-only flags. Errors surface when the file is removed. */
function unprotect(fd: number): void {
  const arena = new Arena();
  const flags = new Int32Array(2);
  const address = arena.bytes(flags);
  const protection = FS_IMMUTABLE_FL | FS_APPEND_FL;
  if (trySystemCall("ioctl", fd, FS_IOC_GETFLAGS, address) === 0 && flags[0]! & protection) {
    flags[0]! &= ~protection;
    trySystemCall("ioctl", fd, FS_IOC_SETFLAGS, address);
  }
  arena.release();
}

function errorOf(act: () => void): unknown {
  try {
    return act();
  } catch (error) {
    return error;
  }
}

const codeOf = (error: unknown) => (error as NodeJS.ErrnoException | undefined)?.code;

function ignoreMissing(error: unknown): void {
  if (error && codeOf(error) !== "ENOENT" && codeOf(error) !== "ENOTDIR") throw error;
}
