/** Implements `Disk` on the real file system. */
import { trySystemCall } from "#lib/linux/io.ts";
import * as fs from "node:fs";
import { makeDirectorySync, syncDirectorySync } from "#lib/base/io.ts";
import { DiskError } from "./disk.ts";
import type { Disk, DiskErrorType, DiskFile, DiskLock } from "./disk.ts";
import type { FsyncDurations } from "./fsync-durations.ts";

/** Smaller writes are synchronous, because they only go to the page cache. Larger ones use the thread pool. */
const directWriteMaxBytes = 256 * 1024;

/** After a sync that took longer than this, the next one runs in the thread pool. */
const quickSyncMaxMs = 1;

const fadviseDontNeed = 4;

export interface FileDiskOptions {
  /**
   * Whether to sync on the calling thread while the disk is fast, because a thread pool round trip takes longer than
   * the sync. Suits a thread with no other work.
   */
  readonly syncsInline?: boolean;
  /** Records the duration of each file sync. */
  readonly syncTimes?: FsyncDurations;
}

export function createFileDisk({ syncsInline = false, syncTimes }: FileDiskOptions = {}): Disk {
  const pace = { syncsInline, syncTimes, lastSyncMs: 0 };
  return {
    bootId: readBootId(),
    makeDirectory: (path) => attempt(() => void makeDirectorySync(path)),
    list: (path) => attempt(() => fs.readdirSync(path)),
    create: (path) => attempt(() => new File(fs.openSync(path, "w+", 0o600), path, pace)),
    open: (path) => attempt(() => new File(fs.openSync(path, "r+"), path, pace)),
    rename: (from, to) => attempt(() => fs.renameSync(from, to)),
    remove: (path) => attempt(() => fs.unlinkSync(path)),
    syncDirectory: (path) => attempt(() => syncDirectorySync(path)),
    lock: (path) => attempt(() => lock(path)),
  };
}

/** Returns "" on systems without a boot ID, where logs are trusted unless they are torn. */
function readBootId(): string {
  try {
    return fs.readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  } catch {
    return "";
  }
}

interface Pace {
  readonly syncsInline: boolean;
  readonly syncTimes: FsyncDurations | undefined;
  lastSyncMs: number;
}

class File implements DiskFile {
  readonly #fd: number;
  readonly #path: string;
  readonly #pace: Pace;
  #sizeBytes: number;

  constructor(fd: number, path: string, pace: Pace) {
    this.#fd = fd;
    // A log segment stays open after it is renamed, and errors must name the file that exists.
    this.#path = path.replace(/\.log\.tmp$/, ".log");
    this.#pace = pace;
    this.#sizeBytes = fs.fstatSync(fd).size;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  read(offset: number, length: number): Promise<Uint8Array> {
    return attempt(() => {
      const bytes = new Uint8Array(Math.max(0, Math.min(length, this.#sizeBytes - offset)));
      let done = 0;
      while (done < bytes.length) {
        const count = fs.readSync(this.#fd, bytes, done, bytes.length - done, offset + done);
        if (count === 0) break;
        done += count;
      }
      return bytes.subarray(0, done);
    }, this.#path);
  }

  dropCache(): void {
    trySystemCall("fadvise64", this.#fd, 0, 0, fadviseDontNeed);
  }

  async write(offset: number, bytes: Uint8Array): Promise<void> {
    let done = 0;
    while (done < bytes.length) {
      const rest = bytes.length - done;
      done +=
        rest <= directWriteMaxBytes
          ? await attempt(() => fs.writeSync(this.#fd, bytes, done, rest, offset + done), this.#path)
          : await this.#writeAside(bytes, done, offset + done);
    }
    this.#sizeBytes = Math.max(this.#sizeBytes, offset + bytes.length);
  }

  async sync(): Promise<void> {
    const start = performance.now();
    this.#pace.syncTimes?.begin(Date.now());
    try {
      if (this.#pace.syncsInline && this.#pace.lastSyncMs <= quickSyncMaxMs) fs.fdatasyncSync(this.#fd);
      else await this.#syncAside();
    } catch (error) {
      throw asDiskError(error, this.#path);
    } finally {
      this.#pace.lastSyncMs = performance.now() - start;
      this.#pace.syncTimes?.end({ nowMs: Date.now(), tookMs: this.#pace.lastSyncMs });
    }
  }

  #syncAside(): Promise<void> {
    return new Promise((resolve, reject) => {
      fs.fdatasync(this.#fd, (error) => (error ? reject(error) : resolve()));
    });
  }

  close(): Promise<void> {
    return attempt(() => fs.closeSync(this.#fd));
  }

  #writeAside(bytes: Uint8Array, from: number, position: number): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.write(this.#fd, bytes, from, bytes.length - from, position, (error, count) =>
        error ? reject(asDiskError(error, this.#path)) : resolve(count),
      );
    });
  }
}

async function attempt<T>(action: () => T, path?: string): Promise<T> {
  try {
    return action();
  } catch (error) {
    throw asDiskError(error, path);
  }
}

function asDiskError(error: unknown, path?: string): DiskError {
  if (error instanceof DiskError) return error;
  const { code, message } = error as NodeJS.ErrnoException;
  const types: Readonly<Record<string, DiskErrorType>> = { ENOENT: "NotFound", ENOSPC: "NoSpace", EDQUOT: "NoSpace" };
  return new DiskError(types[code ?? ""] ?? "Failed", path === undefined ? message : `${path}: ${message}`, {
    cause: error,
  });
}

const lockExclusive = 2;
const lockNoWait = 4;

/** Uses flock(2), which the kernel releases when the process exits, so no stale lock remains. */
function lock(path: string): DiskLock {
  const fd = fs.openSync(path, "a+", 0o600);
  if (trySystemCall("flock", fd, lockExclusive | lockNoWait) !== 0) {
    const holder = fs.readFileSync(path, "utf8").trim();
    fs.closeSync(fd);
    throw new DiskError("Locked", `${path} is locked by another process${holder === "" ? "" : ` (pid ${holder})`}`);
  }
  try {
    fs.ftruncateSync(fd);
    fs.writeSync(fd, `${process.pid}\n`);
  } catch {
    // On a full disk the lock still works, just without the holder's PID.
  }
  return { release: () => attempt(() => fs.closeSync(fd)) };
}
