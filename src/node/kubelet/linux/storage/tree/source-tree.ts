/**
 * Reads a volume while its containers keep running. The containers may replace any directory with a symlink to another
 * tenant's files, so every path is opened relative to the root's descriptor, without following symlinks.
 */
import {
  type BigIntStats,
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  openSync,
  readdirSync,
  readlinkSync,
} from "node:fs";
import { O, RESOLVE, S_IFMT } from "#lib/linux/index.ts";
import { Arena, fileSystemTypeOf, SystemCallError, systemCall, trySystemCall } from "#lib/linux/io.ts";
import { readXattrs } from "./attributes.ts";
import { pathToBytes, type TreeEntryDetails, type TreeEntry, joinEntryPath, entryTypeOf } from "./entry.ts";

export interface SourceEntry extends TreeEntry {
  /** The ctime: when the content or metadata last changed. Containers cannot set it. */
  readonly changedMs: number;
}

/** A source entry that is open for reading. */
export interface OpenEntry extends Disposable {
  readonly details: TreeEntryDetails;
  /** Only a regular file has a descriptor. */
  readonly fd: number | undefined;
}

/**
 * An entry is "settled" once its last change is this old. File timestamps are coarse, so a second change within the
 * same tick would go unnoticed. The coarsest tick is one second, on ext4 with small inodes. The margin also covers
 * direct I/O, which sets the timestamp when it starts.
 */
export const timestampGranularityMs = 1_100;

/**
 * Returns whether an `mmap` write to a clean page updates the file's timestamps. It does not on tmpfs.
 */
export const mmapWritesUpdateMtime = (path: string): boolean =>
  ["ext4", "xfs", "btrfs", "f2fs"].includes(fileSystemTypeOf(path));

/** WAIT_BEFORE | WRITE | WAIT_AFTER for sync_file_range(2). */
const writeAndWait = 7;
const SEEK_DATA = 3;

export class SourceTree implements Disposable {
  readonly #root: number;

  /** Throws ENOENT if the directory is missing. */
  constructor(path: string) {
    this.#root = openSync(path, O.PATH | constants.O_DIRECTORY);
  }

  [Symbol.dispose](): void {
    closeSync(this.#root);
  }

  /** Yields each directory before its contents. Entries that disappear during the walk are skipped. */
  *entries(): Generator<SourceEntry> {
    yield entryOf("", fstatSync(this.#root, { bigint: true }));
    const directories = [""];
    for (let directory = directories.pop(); directory !== undefined; directory = directories.pop()) {
      for (const entry of this.#list(directory)) {
        yield entry;
        if (entryTypeOf(entry) === "directory") directories.push(entry.path);
      }
    }
  }

  /**
   * Returns undefined if a container has removed the entry, or replaced it with an entry of another type.
   *
   * With `isLive`, any write that the caller misses is guaranteed to change the file's stamp. This guarantee takes two
   * steps. First, lseek(2) waits for writes in progress, which set the timestamp before copying their bytes. Second,
   * all pages are written back, because an mmap write updates the timestamp only if the page was clean.
   */
  open(
    { path, mode }: Pick<TreeEntry, "path" | "mode">,
    { isLive }: { readonly isLive: boolean },
  ): OpenEntry | undefined {
    const reference = this.#openPath(path);
    if (reference === undefined) return undefined;
    try {
      if ((fstatSync(reference).mode & S_IFMT) !== (mode & S_IFMT)) return undefined;
      const type = entryTypeOf({ mode });
      if (type === "symlink") return this.#openSymlink(path);
      const self = `/proc/self/fd/${reference}`;
      const details = { attributes: readXattrs(self) };
      if (type !== "file") return { details, fd: undefined, [Symbol.dispose]() {} };
      const fd = openSync(self, "r");
      if (isLive) {
        trySystemCall("lseek", fd, 0, SEEK_DATA);
        systemCall("sync_file_range", `write back ${path}`, fd, 0, 0, writeAndWait);
      }
      return { details, fd, [Symbol.dispose]: () => closeSync(fd) };
    } finally {
      closeSync(reference);
    }
  }

  #openSymlink(path: string): OpenEntry | undefined {
    const nameAt = path.lastIndexOf("/") + 1;
    const parent = this.#openPath(path.slice(0, nameAt));
    if (parent === undefined) return undefined;
    try {
      const link = pathToBytes(`/proc/self/fd/${parent}/${path.slice(nameAt)}`);
      const symlinkTarget = unlessGone(() => readlinkSync(link, { encoding: "buffer" }));
      return symlinkTarget && { details: { attributes: [], symlinkTarget }, fd: undefined, [Symbol.dispose]() {} };
    } finally {
      closeSync(parent);
    }
  }

  *#list(directory: string): Generator<SourceEntry> {
    const fd = this.#openPath(directory);
    if (fd === undefined) return;
    try {
      const self = `/proc/self/fd/${fd}`;
      if (!fstatSync(fd).isDirectory()) return;
      for (const bytes of unlessGone(() => readdirSync(self, { encoding: "buffer" })) ?? []) {
        const name = Buffer.from(bytes).toString("latin1");
        const info = lstatSync(pathToBytes(`${self}/${name}`), { bigint: true, throwIfNoEntry: false });
        if (info !== undefined) yield entryOf(joinEntryPath(directory, name), info);
      }
    } finally {
      closeSync(fd);
    }
  }

  /** Opens the entry itself with O_PATH, even if it is a symlink. Returns undefined if it is gone. */
  #openPath(path: string): number | undefined {
    const arena = new Arena();
    const flags = O.PATH | O.CLOEXEC | constants.O_NOFOLLOW;
    const how = arena.words([BigInt(flags), 0n, BigInt(RESOLVE.BENEATH | RESOLVE.NO_SYMLINKS)]);
    const fd = trySystemCall("openat2", this.#root, arena.bytes(pathToBytes(`./${path}\0`)), how, 24);
    arena.release();
    if (fd >= 0) return fd;
    const error = new SystemCallError(`open ${path.slice(0, 200)}`, -fd);
    if (["ENOENT", "ENOTDIR", "ELOOP"].includes(error.code)) return undefined;
    throw error;
  }
}

function entryOf(path: string, info: BigIntStats): SourceEntry {
  return {
    path,
    mode: Number(info.mode),
    uid: Number(info.uid),
    gid: Number(info.gid),
    size: Number(info.size),
    device: Number(info.rdev),
    atimeNs: info.atimeNs,
    mtimeNs: info.mtimeNs,
    sharedInode: info.nlink > 1n && !info.isDirectory() ? `${info.dev}:${info.ino}` : undefined,
    stamp: statFingerprintOf(info),
    changedMs: Number(info.ctimeMs),
    isSettled: Math.abs(Date.now() - Number(info.ctimeMs)) > timestampGranularityMs,
  };
}

/**
 * Returns a text that changes whenever the entry does. It ignores the size of a directory, which on CephFS is the size
 * of all files below it, and keeps growing for seconds after the last write.
 */
export const statFingerprintOf = (
  info: Pick<BigIntStats, "dev" | "ino" | "ctimeNs" | "size" | "isDirectory">,
): string => `${info.dev}:${info.ino}:${info.ctimeNs}:${info.isDirectory() ? 0 : info.size}`;

function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (["ENOENT", "EINVAL"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}
