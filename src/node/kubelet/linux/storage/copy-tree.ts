/**
 * Copies a volume with owners, modes, times, extended attributes, hard links and holes. Its containers keep running, and
 * may replace any directory by a link to another tenant's files. So the source is read only through descriptors, one name
 * at a time, and no link is followed. Names are bytes, because they need not be UTF-8.
 */
import {
  type BigIntStats,
  chmodSync,
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  lchownSync,
  linkSync,
  lutimesSync,
  mkdirSync,
  openSync,
  readdirSync,
  readlinkSync,
  symlinkSync,
} from "node:fs";
import { Arena, systemCall, trySystemCall } from "#lib/linux/io.ts";
import { AT_FDCWD, errnoName, O } from "#lib/linux/index.ts";

const SEEK_DATA = 3;
const SEEK_HOLE = 4;
const attributeBytesMax = 65_536;

/** `to` is an empty directory on the same file system, which no other process can enter. */
export function copyTree(from: string, to: string): void {
  copyEntry(Buffer.from(from), Buffer.from(to), { links: new Map(), isRoot: true });
}

interface Progress {
  /** `links` maps an inode to the first copy of a file that has several names. */
  readonly links: Map<bigint, Buffer>;
  readonly isRoot: boolean;
}

const below = (directory: Buffer, name: Uint8Array) => Buffer.concat([directory, Buffer.from("/"), name]);
const terminated = (path: Buffer) => Buffer.concat([path, Buffer.of(0)]);

function copyEntry(from: Buffer, to: Buffer, { links, isRoot }: Progress): void {
  const fd = isRoot ? openSync(from, O.PATH) : unlessGone(() => openSync(from, O.PATH | constants.O_NOFOLLOW));
  if (fd === undefined) return;
  try {
    const self = Buffer.from(`/proc/self/fd/${fd}`);
    const info = fstatSync(fd, { bigint: true });
    const first = links.get(info.ino);
    if (first && info.nlink > 1n && info.isFile()) return linkSync(first, to);
    if (info.isDirectory()) {
      if (!isRoot) mkdirSync(to, { mode: 0o700 });
      for (const name of unlessGone(() => readdirSync(self, { encoding: "buffer" })) ?? []) {
        copyEntry(below(self, name), below(to, name), { links, isRoot: false });
      }
    } else if (info.isSymbolicLink()) {
      const target = unlessGone(() => readlinkSync(from, { encoding: "buffer" }));
      if (target === undefined) return;
      symlinkSync(target, to);
    } else if (info.isFile()) {
      copyContent(self, to, info.size);
      if (info.nlink > 1n) links.set(info.ino, to);
    } else {
      const arena = new Arena();
      systemCall("mknodat", `mknod ${to.toString()}`, AT_FDCWD, arena.bytes(terminated(to)), info.mode, info.rdev);
      arena.release();
    }
    copyMetadata(self, to, info);
  } finally {
    closeSync(fd);
  }
}

/** A container has removed or replaced the file in the meantime. */
function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (["ENOENT", "EINVAL"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}

/** Where the file system can, as xfs, the kernel shares the blocks and copies nothing. */
function copyContent(from: Buffer, to: Buffer, size: bigint): void {
  const source = openSync(from, "r");
  const target = openSync(to, "wx", 0o600);
  const arena = new Arena();
  const offsets = new BigInt64Array(2);
  const pointer = arena.bytes(offsets);
  try {
    for (let at = 0; at < size;) {
      const start = trySystemCall("lseek", source, at, SEEK_DATA);
      if (start < 0 && errnoName(-start) === "ENXIO") break;
      at = Math.max(at, start);
      const end = trySystemCall("lseek", source, at, SEEK_HOLE);
      const length = Math.min(end > at ? end : Number(size), Number(size)) - at;
      offsets.fill(BigInt(at));
      const copied =
        length > 0
          ? systemCall("copy_file_range", `copy ${to.toString()}`, source, pointer, target, pointer + 8n, length)
          : 0;
      if (copied === 0) break;
      at += copied;
    }
    ftruncateSync(target, Number(size));
  } finally {
    arena.release();
    closeSync(source);
    closeSync(target);
  }
}

/** The owner comes first, because to change it clears set-user-id bits and capabilities. */
function copyMetadata(from: Buffer, to: Buffer, info: BigIntStats): void {
  lchownSync(to, Number(info.uid), Number(info.gid));
  if (!info.isSymbolicLink()) {
    chmodSync(to, Number(info.mode) & 0o7777);
    copyAttributes(terminated(from), terminated(to));
  }
  lutimesSync(to, Number(info.atimeNs) / 1e9, Number(info.mtimeNs) / 1e9);
}

const names = Buffer.alloc(attributeBytesMax);
const value = Buffer.alloc(attributeBytesMax);

function copyAttributes(from: Buffer, to: Buffer): void {
  const arena = new Arena();
  const length = trySystemCall("listxattr", arena.bytes(from), arena.bytes(names), names.length);
  for (let at = 0; at < length; at = names.indexOf(0, at) + 1) {
    const name = arena.bytes(names) + BigInt(at);
    const size = trySystemCall("getxattr", arena.bytes(from), name, arena.bytes(value), value.length);
    if (size >= 0)
      systemCall("lsetxattr", "copy an extended attribute", arena.bytes(to), name, arena.bytes(value), size, 0);
  }
  arena.release();
}
