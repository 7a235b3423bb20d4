/**
 * Removes what containers have written.
 *
 * `fs.rm` fails at files that `chattr` has protected. Then a slower walk follows, which has no limit of depth. It enters
 * directories through descriptors, so no link leads out of the tree.
 */
import { constants } from "node:fs";
import { lstat, open, readdir, rename, rm, rmdir, unlink } from "node:fs/promises";
import { Arena, trySystemCall } from "./system-call.ts";

/** Each level keeps a descriptor open. A deeper directory is moved to the top, and removed from there. */
const depthMax = 32;
const unlinksAtOnce = 32;

/** The numbers come from <linux/fs.h>. */
const FS_IOC_GETFLAGS = 0x80086601;
const FS_IOC_SETFLAGS = 0x40086602;
const FS_IMMUTABLE_FL = 0x10;
const FS_APPEND_FL = 0x20;

/** Does nothing for a missing path. Nothing may be mounted in the tree. */
export async function removeTree(path: string): Promise<void> {
  try {
    await rm(path, { recursive: true, force: true });
  } catch (error) {
    if (!["EPERM", "EMFILE", "ENAMETOOLONG"].includes(codeOf(error) ?? "")) throw error;
    if (!(await removeFile(Buffer.from(path)))) await removeDirectory(Buffer.from(path), 0, undefined);
  }
}

/** Resolves with false for a directory. Paths are bytes, since names need not be UTF-8. */
async function removeFile(path: Buffer): Promise<boolean> {
  try {
    await unlink(path);
  } catch (error) {
    if (codeOf(error) === "EISDIR") return false;
    if (codeOf(error) === "EPERM") {
      const info = await lstat(path);
      if (info.isDirectory()) return false;
      if (info.isFile()) await withOpen(path, 0, async (fd) => unprotect(fd));
      await unlink(path);
    } else ignoreMissing(error);
  }
  return true;
}

/** `top` is the directory at depth 0. */
async function removeDirectory(path: Buffer, depth: number, top: Buffer | undefined): Promise<void> {
  await withOpen(path, constants.O_DIRECTORY, async (fd) => {
    unprotect(fd);
    if (top && depth === depthMax) return rename(path, Buffer.concat([top, Buffer.from(crypto.randomUUID())]));
    const self = Buffer.from(`/proc/self/fd/${fd}/`);
    // The top gets new entries until the deepest directory has been there.
    for (let isAgain = true; isAgain;) {
      const paths = (await readdir(self, { encoding: "buffer" })).map((name) => Buffer.concat([self, name]));
      const directories = await removeFiles(paths);
      for (const each of directories) await removeDirectory(each, depth + 1, top ?? self);
      isAgain = depth === 0 && directories.length > 0;
    }
    await rmdir(path);
  }).catch(ignoreMissing);
}

/** Resolves with the directories among them. No call is left running, because its descriptor could become another file's. */
async function removeFiles(paths: readonly Buffer[]): Promise<readonly Buffer[]> {
  const directories: Buffer[] = [];
  for (let start = 0; start < paths.length; start += unlinksAtOnce) {
    const some = paths.slice(start, start + unlinksAtOnce);
    for (const [index, outcome] of (await Promise.allSettled(some.map(removeFile))).entries()) {
      if (outcome.status === "rejected") throw outcome.reason;
      if (!outcome.value) directories.push(some[index]!);
    }
  }
  return directories;
}

async function withOpen(path: Buffer, flags: number, use: (fd: number) => Promise<void>): Promise<void> {
  const file = await open(path, flags | constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    await use(file.fd);
  } finally {
    await file.close();
  }
}

/** A failure shows when the file is removed. */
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

const codeOf = (error: unknown) => (error as NodeJS.ErrnoException).code;

function ignoreMissing(error: unknown): void {
  if (codeOf(error) !== "ENOENT" && codeOf(error) !== "ENOTDIR") throw error;
}
