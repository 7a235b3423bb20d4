/** Subvolumes, snapshots and qgroups (linux/btrfs.h). */
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { basename, dirname } from "node:path/posix";
import { isReplicatedDirectory } from "#api/index.ts";
import { fileSystemTypeOf, hostUserNamespace, mountPointsBelowSync } from "#lib/linux/io.ts";
import { ioctlDirectory, withDirectoryFd } from "./directory-calls.ts";
import { noQuotasInContainer } from "./project-quotas.ts";

/** Inode number of every subvolume's root directory. */
const rootInode = 256;
const requests = {
  snapshot: 0x50009401,
  create: 0x5000940e,
  destroy: 0x5000940f,
  limit: 0x8030942b,
  listChildren: 0xd000943d,
  fileSystemInfo: 0x8400941f,
  subvolumeInfo: 0x81f8943c,
  deviceInfo: 0xd000941e,
  scrub: 0xc400941b,
} as const;
const limitReferenced = 1n;

export const isBtrfs = (path: string): boolean => fileSystemTypeOf(path) === "btrfs";

export const isSubvolume = (path: string): boolean => isBtrfs(path) && statSync(path).ino === rootInode;

/** A snapshot is not recursive: it has an empty directory in place of each nested subvolume or mount. */
export function canSnapshot(path: string): boolean {
  if (!isSubvolume(path)) return false;
  const realPath = realpathSync(path);
  if (mountPointsBelowSync(realPath).some((point) => point !== realPath)) return false;
  // struct btrfs_ioctl_get_subvol_rootref_args. EOVERFLOW means that there are more children than fit.
  const children = Buffer.alloc(4096);
  const countOffset = 4088;
  return ioctlDirectory(path, requests.listChildren, children, ["EOVERFLOW"]) && children[countOffset] === 0;
}

/**
 * Returns whether the snapshot was taken from this subvolume, and after its last change. Writes count only once they have
 * left the page cache.
 */
export function isCurrentSnapshot(snapshotPath: string, subvolumePath: string): boolean {
  const taken = subvolumeInfoOf(snapshotPath);
  const source = subvolumeInfoOf(subvolumePath);
  // All subvolumes of a file system share its transactions, so the transaction alone does not identify the files.
  if (taken.parentUuid !== source.uuid) return false;
  // Replaying the log after a crash changes the files, but not the subvolume's time of change.
  return taken.changeTransaction === source.changeTransaction && source.generation <= taken.creationTransaction;
}

function subvolumeInfoOf(path: string) {
  // struct btrfs_ioctl_get_subvol_info_args
  const info = Buffer.alloc(504);
  ioctlDirectory(path, requests.subvolumeInfo, info);
  return {
    uuid: info.toString("hex", 296, 312),
    parentUuid: info.toString("hex", 312, 328),
    generation: info.readBigUInt64LE(280),
    changeTransaction: info.readBigUInt64LE(344),
    creationTransaction: info.readBigUInt64LE(352),
  };
}

/**
 * Returns how much less is free than statfs(2) says. That omits the writes that are in the page cache or on their way to
 * the disk, which can be gigabytes. It also omits the free space of a chunk while a scrub reads it.
 */
export function uncountedBytesOf(path: string): number {
  const data = `${fileSystemInfoOf(path).sysfs}/allocation/data`;
  const read = (name: string) => (existsSync(data) ? Number(readFileSync(`${data}/bytes_${name}`, "utf8")) : 0);
  return read("may_use") + read("reserved") - read("readonly");
}

/**
 * Returns the error counters of each device, or nothing before Linux 5.14. The ioctl that older kernels have waits for
 * a disk that hangs.
 */
export function deviceErrorsOf(path: string): readonly { readonly all: number; readonly writes: number }[] {
  const devices = `${fileSystemInfoOf(path).sysfs}/devinfo`;
  const files = existsSync(devices) ? readdirSync(devices).map((id) => `${devices}/${id}/error_stats`) : [];
  return files.filter(existsSync).map((file) => {
    const text = readFileSync(file, "utf8");
    const sumOf = (pattern: RegExp) => text.matchAll(pattern).reduce((sum, [, count]) => sum + Number(count), 0);
    return { all: sumOf(/_errs (\d+)/g), writes: sumOf(/(?:write|flush)_errs (\d+)/g) };
  });
}

export function devicesOf(path: string): readonly { readonly id: number; readonly sizeBytes: number }[] {
  return Array.from({ length: fileSystemInfoOf(path).deviceIdMax }, (_, index) => index + 1).flatMap((id) => {
    // struct btrfs_ioctl_dev_info_args
    const info = Buffer.alloc(4096);
    info.writeBigUInt64LE(BigInt(id));
    const exists = ioctlDirectory(path, requests.deviceInfo, info, ["ENODEV"]);
    return exists ? [{ id, sizeBytes: Number(info.readBigUInt64LE(32)) }] : [];
  });
}

/** Verifies the chunks that overlap a range of a device. Returns whether all of them are intact, or were repaired. */
export function scrubRange(path: string, deviceId: number, start: number, end: number): boolean {
  // struct btrfs_ioctl_scrub_args. ENODEV means that a device of a mirror is missing.
  const scrub = new BigUint64Array(128);
  scrub.set([deviceId, start, end].map(BigInt));
  ioctlDirectory(path, requests.scrub, new Uint8Array(scrub.buffer), ["ENODEV"]);
  const uncorrectableErrors = scrub[15];
  return uncorrectableErrors === 0n;
}

/** Each subvolume has a device number of its own. */
export const fileSystemIdOf = (path: string): string =>
  isBtrfs(path) ? fileSystemInfoOf(path).sysfs : String(statSync(path).dev);

function fileSystemInfoOf(path: string) {
  // struct btrfs_ioctl_fs_info_args
  const info = Buffer.alloc(1024);
  ioctlDirectory(path, requests.fileSystemInfo, info);
  const uuid = info.toString("hex", 16, 32).replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  return { sysfs: `/sys/fs/btrfs/${uuid}`, deviceIdMax: Number(info.readBigUInt64LE(0)) };
}

export function createSubvolume(path: string): void {
  ioctlDirectory(dirname(path), requests.create, volumeArguments(path, 0));
}

/**
 * The snapshot is atomic, and is on disk when the function returns. Returns false if `to` is on another file system,
 * or if the subvolume holds a swap file.
 */
export function snapshot(from: string, to: string): boolean {
  if (!isBtrfs(dirname(to))) return false;
  return withDirectoryFd(from, (source) =>
    ioctlDirectory(dirname(to), requests.snapshot, volumeArguments(to, source), ["EXDEV", "ETXTBSY"]),
  );
}

/** Returns false if the files must be removed one by one, as when a container has created a nested subvolume. */
export function destroySubvolume(path: string): boolean {
  if (ioctlDirectory(dirname(path), requests.destroy, volumeArguments(path, 0), ["ENOTEMPTY", "EPERM"])) return true;
  // Lift the quota, because even deleting a file needs space.
  limitSubvolume(path, -1);
  return false;
}

/** Sets the size limit, where -1 means none. Returns the reason if the limit cannot be enforced. */
export function limitSubvolume(path: string, sizeBytes: number): string | undefined {
  if (hostUserNamespace()) return noQuotasInContainer;
  // struct btrfs_ioctl_qgroup_limit_args. qgroup 0 means the subvolume's own.
  const limit = BigInt64Array.of(0n, limitReferenced, BigInt(sizeBytes), 0n, 0n, 0n);
  const isSet = ioctlDirectory(path, requests.limit, new Uint8Array(limit.buffer), ["ENOTCONN", "EPERM"]);
  if (isSet) return undefined;
  return isReplicatedDirectory(basename(path))
    ? "the pool of replicated volumes has no quotas, which would slow down its snapshots"
    : 'quotas are off; run "btrfs quota enable" for the file system of the data directory';
}

/** Builds a `struct btrfs_ioctl_vol_args`. */
function volumeArguments(path: string, source: number): Uint8Array {
  const bytes = Buffer.alloc(4096);
  bytes.writeBigInt64LE(BigInt(source));
  bytes.write(basename(path), 8);
  return bytes;
}
