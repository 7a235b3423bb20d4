/** The disk as the member uses it. Paths contain "/". Every method may reject with DiskError. */
export interface Disk {
  /** The boot id changes when the machine restarts. Only then a disk that lies can lose what it has synced. */
  readonly bootId: string;
  /** Creates the directory and its parents with mode 0700. An existing directory is no error. */
  makeDirectory(path: string): Promise<void>;
  /** Returns the names of the files in a directory, in no order. */
  list(path: string): Promise<string[]>;
  /** Creates an empty file with mode 0600, open for writing. Replaces an existing file. */
  create(path: string): Promise<DiskFile>;
  /** Opens an existing file for reading and writing. */
  open(path: string): Promise<DiskFile>;
  /** Replaces `to` atomically. The change is durable after `syncDirectory`. */
  rename(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
  /** Makes the names in a directory durable. */
  syncDirectory(path: string): Promise<void>;
  /** Takes a lock that ends with `release` or with the process. Rejects with `Locked` when another process has it. */
  lock(path: string): Promise<DiskLock>;
}

export interface DiskFile {
  readonly sizeBytes: number;
  /** Returns fewer bytes than asked for only at the end of the file. */
  read(offset: number, length: number): Promise<Uint8Array>;
  /** Writes everything or rejects; after a rejection, any part may be written. `bytes` may be reused afterwards. */
  write(offset: number, bytes: Uint8Array): Promise<void>;
  /**
   * Makes written bytes and the size durable. After an error it is unknown what is durable, so it must not be repeated.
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

export function isNoSpace(error: unknown): boolean {
  return error instanceof DiskError && error.type === "NoSpace";
}
