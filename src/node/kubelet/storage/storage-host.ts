/**
 * The host operations that volumes need. They can block for as long as a server or disk hangs, so `linux/storage` runs
 * them in child processes.
 */
import type { HostPathTarget, VolumeTransferRequest, PathInspection } from "#api/index.ts";
import type { ProcessSession } from "#node/runtime/index.ts";
import type { FileSystemUsage } from "../stats/machine-usage.ts";
import type { VolumeMetadata } from "./local-directories.ts";

export interface StorageHost {
  /** Creates the directory and its parents. Never touches a file system that is mounted there. */
  makeMountPoint(path: string): Promise<void>;
  /**
   * Unmounts and removes `path`, and then its empty parents up to `root`. Never deletes files in the mounted file
   * system. Does nothing for a missing path.
   */
  removeMountPoint(path: string, root: string): Promise<void>;
  /**
   * Bind-mounts `source` at `target`, non-recursively. On failure it leaves no empty `target`, which a backup would
   * mistake for the volume. Does nothing if `target` is a mount point, or if the agent is not root.
   */
  bind(source: ResolvedPath, target: string): Promise<void>;
  /** Enables mount propagation between containers and the host under `path`. */
  shareMounts(path: string): Promise<void>;
  /** Does nothing if `target` is a mount point. Rejects when the server does not answer in time. */
  mountNfs(share: NfsShare, target: string, signal: AbortSignal): Promise<void>;
  /** Like `mountNfs`. The path begins with the name of the share. */
  mountCifs(share: NfsShare, target: string, signal: AbortSignal): Promise<void>;
  /**
   * Returns undefined for a missing path. This call and the next three follow symlinks.
   *
   * @throws UnresponsiveError if the path's file system does not answer in time, as do the next three
   */
  fileIdOf(path: string): Promise<FileId | undefined>;
  /** Returns the file system that holds `path`, or would hold it. Returns undefined on a host without mounts. */
  fileSystemOf(path: string): Promise<PathFileSystem | undefined>;
  /** Like `KubeletHost.list`, for a path that a user has specified. */
  listHostPath(path: string): Promise<readonly string[]>;
  /** Returns false for a missing path. */
  isBlockDevice(path: string): Promise<boolean>;
  /** Returns the options of the mount that holds the path. */
  mountOptionsOf(path: string): Promise<readonly string[]>;
  /** Resolves a path, which need not exist, and lists the symlinks on the way. */
  tracePath(path: string): Promise<PathTrace>;
  /** Does nothing if `target` is a mount point. Never formats a device that has a signature of any kind. */
  mountDisk(disk: Disk, target: string, signal: AbortSignal): Promise<void>;
  /** Looks for the directory that a running container has mounted. Reads a file of every process on the host. */
  findMountSource(containerId: string, containerPath: string): Promise<MountSource>;
  /** Grows the file system mounted at `target` to fill its device. */
  growDisk(device: string, target: string): Promise<void>;
  /** Rejects when the file system does not answer in time. */
  remoteUsage(path: string): Promise<FileSystemUsage>;
  /**
   * Returns the mounts that fail with an error. Checks only paths on network and FUSE file systems, and rejects if such
   * a file system does not answer in time.
   */
  findBrokenMounts(paths: readonly string[]): Promise<readonly BrokenMount[]>;
  /** Creates and mounts the btrfs pool as needed. Returns whether it is in its image. A rejection says what to install. */
  openPool(pool: PoolPaths): Promise<boolean>;
  /** Never blocks. The pool must be open, as for the next four calls. */
  poolState(pool: PoolPaths): PoolState;
  /** Changes the size of a pool that is in an image. Making it smaller can move data. */
  resizePool(pool: PoolPaths, resize: PoolResize): Promise<void>;
  /** Mounts an image again that btrfs has made read-only. Rejects, and leaves the files readable, if it cannot. */
  remountPool(pool: PoolPaths): Promise<void>;
  /** Has btrfs verify, and if possible repair, the pool's whole file system. Returns whether all of it is readable. */
  scrubPool(pool: PoolPaths, pace: "background" | "urgent", signal: AbortSignal): Promise<boolean>;
  /**
   * Reads a subvolume from the disk, or only the `suspects` in it, and returns the first unreadable files. Returns
   * undefined if the subvolume does not exist.
   */
  findDamage(pool: PoolPaths, query: DamageQuery, signal: AbortSignal): Promise<readonly DamagedFile[] | undefined>;
  /** Reports whether an empty directory has taken the place of this local volume or snapshot. */
  isStandIn(path: string): Promise<boolean>;
  /**
   * Sets a local volume's size limit. If the volume's directory is missing, creates the directory if `mayCreate` is
   * set, and otherwise returns undefined.
   */
  prepareLocal(
    path: string,
    of: { readonly sizeBytes: number; readonly mayCreate: boolean },
  ): Promise<LocalVolumeState | undefined>;
  /**
   * Copies all sources as of the same point in time. Each `to` appears only once it is complete and durable, and
   * nothing else may write to it. `onFreeze` is called when the writers are frozen and thawed.
   *
   * @throws InconsistentCopyError if no consistent copy can be made
   */
  copyLocal(
    copy: PointInTimeCopy,
    watch: { readonly signal: AbortSignal; readonly onFreeze: (isFrozen: boolean) => void },
  ): Promise<void>;
  /**
   * Mounts each volume read-only at `to`, and returns the volumes' fingerprint. Returns undefined if a volume has
   * changed recently, or if copying works better on this host. Either way, the caller removes the mount points.
   */
  mountIdleVolumes(view: IdleVolumeMounts, signal: AbortSignal): Promise<string | undefined>;
  /**
   * Returns a value that changes with any modification, or undefined if a directory is missing or has changed since
   * `changedBeforeMs`.
   */
  fingerprintOf(
    directories: readonly string[],
    changedBeforeMs: number,
    signal: AbortSignal,
  ): Promise<string | undefined>;
  /** Makes one transfer pass over another node's volume. `to` appears after the last pass, verified and durable. */
  receiveLocal(receipt: VolumeReceiveRequest, signal: AbortSignal): Promise<void>;
  /** Returns the response to a request from another node's `receiveLocal`. */
  sendLocal(path: string, request: Uint8Array, signal: AbortSignal): ReadableStream<Uint8Array>;
  /**
   * Starts a process that writes a volume to stdout as an archive, or atomically replaces it with the archive on stdin.
   * It explains a failure on stderr. No pod may use the volume.
   */
  startArchiver(request: VolumeArchiveRequest): ProcessSession;
  /**
   * Stages a volume that another process will populate. Returns a directory that contains the empty volume under the
   * name `inner`, or undefined if the volume exists. Rejects if the disk has too little free space for `sizeBytes`.
   */
  beginFill(fill: LocalVolumeRestore): Promise<string | undefined>;
  /** Moves the populated volume into place, durably. */
  endFill(fill: LocalVolumeRestore): Promise<void>;
  /** Like `KubeletHost.diskUsage`, for a path that may be on a file system that hangs. */
  measureTree(path: string, signal: AbortSignal): Promise<{ readonly bytes: number }>;
  inspectHostPaths(query: HostPathQuery, signal: AbortSignal): Promise<readonly PathInspection[]>;
  /** Like `beginFill`, but for a host path. Rejects for a system path, or a path that contains a symlink. */
  beginHostPathRestore(fill: HostPathRestoreRequest): Promise<HostPathRestoreStart>;
  /**
   * Checks the files in `stage`, and moves them into place. `replaced` means that the previous files were set aside.
   */
  commitHostPathRestore(fill: HostPathRestoreRequest, stage: string): Promise<HostPathRestoreResult>;
  discardHostPathRestore(stage: string): Promise<void>;
  /** Removes a volume, or an incomplete copy. Does nothing for a missing path. */
  removeLocal(path: string): Promise<void>;
  /** Resolves once what was removed in the directory counts as free space. */
  awaitFreedSpace(directory: string): Promise<void>;
  /** For a path on the node's own disks, which need not exist. */
  diskRoom(path: string): DiskRoom & { readonly fileSystem: string };
  /** Thaws the pods, and removes the leftovers of interrupted copies and deletions. */
  removeLeftovers(paths: readonly string[], podUids: readonly string[]): Promise<void>;
}

export interface ResolvedPath {
  readonly path: string;
  /** The path had no symlinks when it was checked, but someone may add one. Every use must then fail. */
  readonly isResolved?: boolean | undefined;
}

export interface PathTrace {
  readonly realPath: string;
  readonly symlinks: readonly Symlink[];
  /** Whether another user of the host can change a directory on the way. */
  readonly isUserWritable: boolean;
}

export interface Symlink {
  readonly path: string;
  /** The real path that the symlink leads to. */
  readonly target: string;
  /** Whether the symlink belongs to an unprivileged user who does not own its target. */
  readonly changesOwner: boolean;
}

/** Unique for as long as a container has the file mounted. Only `inode` stays the same across reboots. */
export interface FileId {
  readonly device: string;
  readonly inode: string;
  readonly isDirectory: boolean;
}

export interface PathFileSystem {
  readonly realPath: string;
  readonly mount: FileSystemMount;
  /** Whether the path leads through a network or FUSE file system. */
  readonly isRemote: boolean;
  /** True for disk and network file systems, and false for tmpfs, overlayfs and the like. */
  readonly isPersistent: boolean;
}

export interface FileSystemMount {
  readonly point: string;
  /** The directory of the file system that is mounted. It is not `/` for a bind mount or a Btrfs subvolume. */
  readonly root: string;
  readonly type: string;
  /** `UUID=…` for a disk, and otherwise the source, such as `nas:/export`. Absent if a disk's UUID is unknown. */
  readonly id?: string | undefined;
}

export interface MountSource {
  readonly isDeleted: boolean;
  /** Host paths that may lead to the directory. Check them with `fileIdOf`, because another mount can hide it. */
  readonly candidates: readonly string[];
}

export class UnresponsiveError extends Error {
  override readonly name = "UnresponsiveError";
  readonly mountPoint: string | undefined;

  constructor(timeoutMs: number, mountPoint?: string) {
    super(`the volume's server has not answered within ${timeoutMs / 1000} s`);
    this.mountPoint = mountPoint;
  }
}

export interface BrokenMount {
  readonly path: string;
  /** Such as `ENOTCONN: socket is not connected`. */
  readonly message: string;
}

export interface NfsShare {
  readonly server: string;
  readonly path: string;
  /** As for `mount -o`. */
  readonly options: readonly string[];
}

export interface Disk {
  readonly device: string;
  /** If undefined, the existing file system is used, or ext4 for a blank device. */
  readonly fsType: string | undefined;
  /** As for `mount -o`. */
  readonly options: readonly string[];
  /** Whether a blank device may be formatted. */
  readonly mayFormat: boolean;
}

export interface DiskRoom {
  /** What can be written before the node comes close to evicting pods. May be negative. */
  readonly roomBytes: number;
  readonly totalBytes: number;
}

export interface PoolPaths {
  readonly root: string;
  readonly image: string;
}

export interface PoolState {
  /** What can be written without resizing the pool, or without touching the disk's reserve. */
  readonly freeBytes: number;
  readonly isReadOnly: boolean;
  /** All errors that btrfs has ever counted. */
  readonly errors: number;
  /** The failed writes that btrfs has counted on its best device. */
  readonly writeErrors: number;
  /** Absent if the pool is a directory. */
  readonly image?: PoolImage | undefined;
}

export interface PoolSize {
  /** The size of the file system. */
  readonly sizeBytes: number;
  /** The start of the image, for which the disk has allocated blocks. The rest is a hole. */
  readonly backedBytes: number;
}

export interface PoolResize extends PoolSize {
  /** Returns the blocks beyond `backedBytes` to the disk. Until that is done, the file system is only that large. */
  readonly releasesBlocks?: true;
}

export interface PoolImage extends PoolSize {
  /** What the image may still take from its disk. */
  readonly diskRoomBytes: number;
}

export interface DamageQuery {
  readonly subvolume: string;
  readonly suspects?: readonly DamagedFile[] | undefined;
}

export interface DamagedFile {
  /** Relative to the subvolume, with one character for each byte, because a name need not be UTF-8. */
  readonly path: string;
  /** Where reading fails. */
  readonly offset: number;
}

export interface LocalVolumeState {
  readonly isNew: boolean;
  /** Why the size limit is not enforced. Absent if it is. */
  readonly unlimited?: string;
}

export interface PointInTimeCopy {
  readonly directories: readonly LocalCopyPaths[];
  readonly writers: VolumeWriters;
  /** Fails instead of copying files, if btrfs cannot take a snapshot. */
  readonly isSnapshotOnly?: boolean;
}

export interface LocalCopyPaths {
  readonly from: string;
  /** Applies to `from`; see `ResolvedPath`. */
  readonly isResolved?: boolean | undefined;
  readonly to: string;
  /** 0 means no limit. */
  readonly sizeBytes: number;
  /** If true, a missing source yields an empty copy instead of an error. */
  readonly mayBeMissing: boolean;
  /**
   * If true, `from` is a single file, and `to` becomes a directory that contains the file. The copy must have no other
   * entries.
   */
  readonly isFile?: boolean | undefined;
}

export interface HostPathQuery {
  readonly paths: readonly string[];
  /** Directories that a path must not overlap. */
  readonly reserved: readonly string[];
}

export interface HostPathRestoreRequest extends HostPathTarget, Pick<HostPathQuery, "reserved"> {
  /** Name of the empty directory inside the staging directory. */
  readonly inner: string;
}

/**
 * `kept` means that the path has existing files, which stay. `restored` means that an interrupted restore was
 * completed.
 */
export type HostPathRestoreStart =
  { readonly state: "kept" | "restored" } | { readonly state: "staged"; readonly stage: string };

/** A `refusal` says why the snapshot's content is unacceptable, which no retry can change. */
export type HostPathRestoreResult = "restored" | "replaced" | "kept" | { readonly refusal: string };

export interface IdleVolumeMounts {
  readonly directories: readonly Pick<LocalCopyPaths, "from" | "isResolved" | "to">[];
  /** Wall-clock time before which each volume must have last changed. */
  readonly changedBeforeMs: number;
}

export interface VolumeArchiveRequest {
  readonly direction: "import" | "export";
  readonly path: string;
  readonly capacityBytes: number;
  /** Where an import keeps the old files. Absent if the volume is empty. */
  readonly setAside?: { readonly path: string; readonly label: VolumeMetadata } | undefined;
}

export interface LocalVolumeRestore {
  readonly path: string;
  readonly inner: string;
  readonly capacityBytes: number;
  readonly sizeBytes: number;
}

/** The pods that may write to a volume while it is being copied. */
export interface VolumeWriters {
  readonly podUids: readonly string[];
  readonly freezeMsMax: number;
}

export interface VolumeReceiveRequest extends Pick<VolumeTransferRequest, "sizeBytes"> {
  /** If `socketPath` is set, connect through that Unix socket, which leads into a tunnel. */
  readonly from: VolumeTransferRequest["from"] & { readonly socketPath?: string | undefined };
  readonly to: string;
  readonly isLast: boolean;
  readonly tls: PeerTls;
}

/** PEM-encoded. Each kubelet has a certificate for its node name, signed by `ca`. */
interface PeerTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** Returns the source with the address to dial, which may be a tunnel's, and the TLS credentials to use. */
export type ResolvePeer = (from: VolumeReceiveRequest["from"]) => Promise<Pick<VolumeReceiveRequest, "from" | "tls">>;

/** A point-in-time copy could not be made. The message explains why, and what to do. */
export class InconsistentCopyError extends Error {
  override readonly name = "InconsistentCopyError";
}
