/**
 * Measures the disk usage of a directory tree, like `du -x`.
 *
 * Other processes may modify the tree during the walk, possibly to redirect it outside. Directories are therefore
 * entered through descriptors, and symbolic links are counted but not followed.
 */
import { closeSync, constants, fstatSync, lstatSync, openSync } from "node:fs";
import { mountIdOf } from "./mounts.ts";
import { O } from "./numbers.ts";
import { entryPath, readDirectoryBatch } from "./read-directory.ts";

export interface DiskSpace {
  readonly bytes: number;
  readonly inodes: number;
}

export interface DiskUsageOptions {
  /** Idle time after every `sliceMs` of work. */
  readonly pauseMs: number;
  /** The walk gives up after about this many directory entries. Unlimited by default. */
  readonly entriesMax?: number;
}

/** Duration of one work slice, during which the thread is blocked. */
const sliceMs = 4;
/** Each level keeps a descriptor open. */
const nestingMax = 500;
const bytesPerBlock = 512;

/** Returns zero for a missing path. Rejects with a RangeError if the tree is too deep or too large. */
export async function measureDiskUsage(
  path: string,
  { pauseMs, entriesMax = Infinity }: DiskUsageOptions,
): Promise<DiskSpace> {
  const walk = new Walk();
  try {
    walk.visit(path);
    while (!walk.advance(sliceMs)) {
      if (walk.entries > entriesMax) throw new RangeError("a directory has too many files to be measured");
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
    return { bytes: walk.bytes, inodes: walk.inodes };
  } finally {
    walk.close();
  }
}

/** A directory that is being read. */
interface Level {
  readonly fd: number;
  /** The rest of the current batch. */
  names: Buffer[];
}

class Walk {
  bytes = 0;
  inodes = 0;
  entries = 0;
  readonly #levels: Level[] = [];
  /** Hard-linked inodes seen so far, so that each counts once. */
  readonly #linked = new Set<string>();
  #device: number | undefined;

  /** Works for about `ms`. Returns true at the end of the tree. */
  advance(ms: number): boolean {
    const endMs = performance.now() + ms;
    for (let level = this.#levels.at(-1); level; level = this.#levels.at(-1)) {
      const name = level.names.pop();
      if (name === undefined) this.#read(level);
      else this.visit(entryPath(level.fd, name));
      if (performance.now() >= endMs) return false;
    }
    return true;
  }

  close(): void {
    for (const { fd } of this.#levels) closeSync(fd);
    this.#levels.length = 0;
  }

  visit(path: string | Buffer): void {
    this.entries++;
    const info = ifPresent(() => lstatSync(path));
    this.#device ??= info?.dev;
    if (!info || (info.dev !== this.#device && !this.#isInSubvolume(path))) return;
    const isDirectory = info.isDirectory();
    if (info.nlink > 1 && !isDirectory) {
      const id = `${info.dev}:${info.ino}`;
      if (this.#linked.has(id)) return;
      this.#linked.add(id);
    }
    this.bytes += info.blocks * bytesPerBlock;
    this.inodes++;
    if (isDirectory) this.#enter(path, info.ino);
  }

  /** Another device usually means a mount, but any user can create a Btrfs subvolume, which has its own device too. */
  #isInSubvolume(path: string | Buffer): boolean {
    const fd = ifPresent(() => openSync(path, O.PATH | constants.O_NOFOLLOW));
    if (fd === undefined) return false;
    try {
      return mountIdOf(fd) === mountIdOf(this.#levels[0]!.fd);
    } finally {
      closeSync(fd);
    }
  }

  #enter(path: string | Buffer, inode: number): void {
    if (this.#levels.length === nestingMax) throw new RangeError("a directory is nested too deeply to be measured");
    const fd = ifPresent(() => openSync(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW));
    if (fd === undefined) return;
    if (fstatSync(fd).ino === inode) this.#levels.push({ fd, names: [] });
    else closeSync(fd);
  }

  #read(level: Level): void {
    const batch = readDirectoryBatch(level.fd);
    if (batch === undefined) closeSync(this.#levels.pop()!.fd);
    else level.names = batch.names;
  }
}

/** Returns undefined if the path no longer exists or is no longer a directory. */
function ifPresent<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (["ENOENT", "ENOTDIR", "ELOOP"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}
