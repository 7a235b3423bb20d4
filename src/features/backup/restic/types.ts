import type { DiskReserve } from "#lib/base/index.ts";
import type { FailureReason, ResticBackupSummary, ResticSnapshot } from "./output.ts";

export type { FailureReason, ResticBackupSummary, ResticSnapshot };

/** Everything needed to open a restic repository. */
export interface Repository {
  /** A restic URL without a password, such as `s3:https://host/bucket/m1`, or an absolute path. */
  readonly url: string;
  /** Name of the repository in messages. */
  readonly label: string;
  /** In base64, because a key file can contain any bytes. */
  readonly password: string;
  /** Keyed by a backend environment variable, such as `AWS_ACCESS_KEY_ID`, or by one of `credentialFiles`. */
  readonly credentials: Readonly<Record<string, string>>;
  /** True if a cluster node serves the repository, using its kubelet certificate. */
  readonly isOnNode?: boolean;
  /**
   * The repository host. If the host is behind NAT, its address may be missing from its certificate, and a node at
   * another site may have the same address.
   */
  readonly repositoryHost?: NodeEndpoint & { readonly isBehindNat: boolean };
}

export interface NodeEndpoint {
  readonly nodeName: string;
  readonly address: string;
  readonly port: number;
}

export interface Restic {
  /** All methods of the result reject with ResticError, and stop restic when `signal` aborts. */
  open(repository: Repository, signal: AbortSignal): OpenRepository;
}

export interface OpenRepository {
  init(): Promise<void>;
  /**
   * Returns the SHA-256 of the master key that the password unlocks, in hex. Unlike the repository ID in restic's
   * `config` file, this digest cannot be copied to a repository with another master key.
   */
  keyDigest(): Promise<string>;
  /** Adds another password, given in base64, to the repository. */
  addPassword(password: string): Promise<void>;
  /** Backs up a directory. The snapshot stores it under its base name. */
  saveDirectory(path: string, options: ResticBackupOptions): Promise<ResticBackupSummary>;
  /** Backs up a stream as a single file. `read` may be called more than once. */
  saveStream(
    name: string,
    read: () => AsyncIterable<Uint8Array>,
    options: ResticBackupOptions,
  ): Promise<ResticBackupSummary>;
  /** Returns the snapshots, oldest first. Those that cannot be read are only passed to `onUnreadable`. */
  snapshots(onUnreadable?: (snapshotId: string) => void): Promise<readonly ResticSnapshot[]>;
  /** Restores into the existing directory `path`. The snapshot must come from `saveDirectory` with the same base name. */
  restore(snapshotId: string, path: string): Promise<void>;
  /**
   * Like `restore`, but leaves out the files and directories that are damaged. Every file that it restores is complete.
   *
   * @returns the paths that it left out, relative to `path`
   */
  restoreReadable(snapshotId: string, path: string): Promise<readonly string[]>;
  dump(snapshotId: string, name: string): AsyncIterable<Uint8Array>;
  /** Deletes snapshots, but not their data. */
  forget(snapshotIds: readonly string[]): Promise<void>;
  /** Deletes the data that no snapshot references. */
  prune(): Promise<void>;
  /** Reads all data. Rejects if that proves neither health nor damage. One damaged file may hide others. */
  check(): Promise<CheckResult>;
  /** Reports whether the index has every blob of the snapshot. Reads no file contents. */
  isComplete(snapshotId: string): Promise<boolean>;
  /** Makes the index match the packs that exist. */
  repairIndex(): Promise<void>;
  /** Reports whether the installed restic has `repairPacks` and `readPack`, which need version 0.17. */
  canRepairPacks(): Promise<boolean>;
  /** Moves the intact blobs of these packs to new packs, and deletes the old packs. */
  repairPacks(packIds: readonly string[]): Promise<void>;
  /** Returns the bytes of a pack, even if it is damaged. */
  readPack(packId: string): AsyncIterable<Uint8Array>;
}

export interface CheckResult {
  readonly files: readonly DamagedFile[];
  /** Some snapshot references blobs that are not in the index. */
  readonly lacksBlobs: boolean;
}

export interface DamagedFile {
  /** The directory in the repository. Packs are in `data`. */
  readonly type: "data" | "index" | "snapshots";
  /** The file's name, or a prefix of it. */
  readonly id: string;
  readonly isMissing?: boolean;
}

export interface ResticBackupOptions {
  readonly host: string;
  /** No tag may contain a comma. */
  readonly tags: readonly string[];
  /** Rereads all files, even if their timestamps and inodes match the last snapshot (`--force`). */
  readonly readsAll?: boolean;
  /** `share` ranges from 0 to 1. */
  readonly onProgress?: (share: number) => void;
}

/** `append` allows adding data and removing locks. Only `full` can create a repository or change its keys. */
export type RepositoryAccess = "read" | "append" | "full";

export interface ServedRepository {
  readonly directory: string;
  readonly access: RepositoryAccess;
  /** The free space that uploads must leave. */
  readonly diskReserves?: readonly DiskReserve[];
}

/** Handles a restic request. `path` is relative to the repository URL, such as `data/1f0c…`. */
export type ServeRepository = (request: Request, path: string, repository: ServedRepository) => Promise<Response>;

/** Lists the files of the repository in a directory. Needs no password. */
export type ListRepository = (
  directory: string,
) => Promise<{ readonly snapshotIds: readonly string[]; readonly dataFileCount?: number }>;

/** Copies or moves files to the repository's `damaged` directory. Skips any file whose content matches its name. */
export type KeepDamagedFiles = (
  directory: string,
  files: readonly DamagedFile[],
  action: "copy" | "move",
) => Promise<void>;

export class ResticError extends Error {
  override readonly name = "ResticError";
  readonly reason: FailureReason;

  constructor(reason: FailureReason, message: string) {
    super(message);
    this.reason = reason;
  }
}
