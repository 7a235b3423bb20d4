/** Reads a directory in batches. Bun's `readdir` and `opendir` hold all names in memory, however many there are. */
import { Arena, SystemCallError, trySystemCall } from "./system-call.ts";

export interface DirectoryBatch {
  /** Bytes, because a name need not be UTF-8. Excludes `.` and `..`. */
  readonly names: Buffer[];
  /** Where the next batch begins, for lseek(2). */
  readonly offset: bigint;
}

const buffer = Buffer.alloc(4096);
/** The offsets of the fields in `struct linux_dirent64`, see getdents(2). */
const field = { offset: 8, length: 16, name: 19 };
const dots = [Buffer.from("."), Buffer.from("..")];
const ENOENT = 2;

/** Returns the next entries, or undefined at the end of the directory or if it was removed. */
export function readDirectoryBatch(fd: number): DirectoryBatch | undefined {
  const size = trySystemCall("getdents64", fd, new Arena().bytes(buffer), buffer.length);
  if (size === 0 || size === -ENOENT) return undefined;
  if (size < 0) throw new SystemCallError("read a directory", -size);
  const names: Buffer[] = [];
  let offset = 0n;
  for (let at = 0; at < size; at += buffer.readUInt16LE(at + field.length)) {
    const name = buffer.subarray(at + field.name, buffer.indexOf(0, at + field.name));
    if (!dots.some((each) => each.equals(name))) names.push(Buffer.from(name));
    offset = buffer.readBigInt64LE(at + field.offset);
  }
  return { names, offset };
}

/** Returns a path to an entry of an open directory, which no rename or symbolic link above it can redirect. */
export const entryPath = (fd: number, name: Buffer): Buffer =>
  Buffer.concat([Buffer.from(`/proc/self/fd/${fd}/`), name]);
