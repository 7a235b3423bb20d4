/** The file system interface that the member uses. Paths are separated by "/". Any method may reject with DiskError. */
export interface Disk {
  /** Changes on reboot, which is the only time a disk that lies about fsync can lose synced data. */
  readonly bootId: string;
  /** Creates the directory and its parents with mode 0700. Succeeds if it already exists. */
  makeDirectory(path: string): Promise<void>;
  /** Returns the file names in a directory, in no particular order. */
  list(path: string): Promise<string[]>;
  /** Creates an empty file with mode 0600, open for writing. Replaces an existing file. */
  create(path: string): Promise<DiskFile>;
  /** Opens an existing file for reading and writing. */
  open(path: string): Promise<DiskFile>;
  /** Replaces `to` atomically. The change is durable after `syncDirectory`. */
  rename(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
  /** Makes a directory's entries durable. */
  syncDirectory(path: string): Promise<void>;
  /** Acquires a lock, held until `release` or process exit. Rejects with `Locked` if another process holds it. */
  lock(path: string): Promise<DiskLock>;
}

export interface DiskFile {
  readonly sizeBytes: number;
  /** Returns fewer than `length` bytes only at the end of the file. */
  read(offset: number, length: number): Promise<Uint8Array>;
  /** Makes later reads come from the device instead of the page cache, where the disk has such a cache. */
  dropCache?(): void;
  /** Writes everything or rejects; after a rejection, any part may be written. `bytes` may be reused afterwards. */
  write(offset: number, bytes: Uint8Array): Promise<void>;
  /**
   * Makes the written bytes and file size durable. Must not be retried after an error, because the durable state is
   * then unknown.
   */
  sync(): Promise<void>;
  close(): Promise<void>;
}

export interface DiskLock {
  release(): Promise<void>;
}

export type DiskErrorType = "NotFound" | "NoSpace" | "Locked" | "Failed";

export class DiskError extends Error {
  override readonly name = "DiskError";
  readonly type: DiskErrorType;
  constructor(type: DiskErrorType, message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.type = type;
  }
}

export function isDiskFullError(error: unknown): boolean {
  return error instanceof DiskError && error.type === "NoSpace";
}

export function isNotFoundError(error: unknown): boolean {
  return error instanceof DiskError && error.type === "NotFound";
}

export async function removeIfPresent(disk: Disk, path: string): Promise<void> {
  try {
    await disk.remove(path);
  } catch (error) {
    if (!isNotFoundError(error)) throw error;
  }
}
