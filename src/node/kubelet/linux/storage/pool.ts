/**
 * The btrfs pool that holds a node's replicated volumes. If the data directory is on btrfs, the pool is a directory.
 * Otherwise it is a file system in a file. btrfs fills a device from its start, and that part of the file is
 * preallocated, so that a full disk does not fail the pool's writes.
 */
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  openSync,
  readdirSync,
  realpathSync,
  rmSync,
  statfsSync,
  statSync,
  truncateSync,
} from "node:fs";
import { release } from "node:os";
import { dirname, join } from "node:path/posix";
import type { DiskReserve } from "#lib/base/index.ts";
import {
  createDiskGuard,
  diskRoomBytes,
  makeDirectorySync,
  nearestExistingPath,
  renameDurablySync,
  reservesOn,
  runProgram,
} from "#lib/base/io.ts";
import {
  fileSystemTypeOf,
  findHostProgram,
  hostSearchPath,
  hostUserNamespace,
  mountPointsBelowSync,
} from "#lib/linux/io.ts";
import { localDirectories } from "../../storage/local-directories.ts";
import { poolBytesMin } from "../../storage/pool-size.ts";
import type { PoolPaths, PoolResize, PoolState, StorageHost } from "../../storage/storage-host.ts";
import { destroySubvolume, deviceErrorsOf, fileSystemIdOf, isBtrfs, isSubvolume, uncountedBytesOf } from "./btrfs.ts";

/** A discard would return the preallocated blocks to the host. */
const mountOptions = "loop,noatime,nodiscard";
/** The disk allocates some blocks for the image's own metadata. */
const overheadBytesMax = 2 ** 27;

/** Returns what this node lacks for a pool, and what to do. */
export function poolBlocker(): string | undefined {
  if (process.getuid?.() !== 0 || hostUserNamespace()) return "root outside a user namespace; run the node in a VM";
  if (!findHostProgram("btrfs")) return "btrfs-progs; install that package";
  const hasModule = ["/sys/fs/btrfs", `/lib/modules/${release()}/kernel/fs/btrfs`].some((path) => existsSync(path));
  return hasModule ? undefined : 'a kernel with btrfs; run "modprobe btrfs"';
}

export function poolStateOf({ root, image }: PoolPaths, reserves: readonly DiskReserve[]): PoolState {
  const uncountedBytes = uncountedBytesOf(root);
  const fileSystem = statfsSync(root);
  const devices = deviceErrorsOf(root);
  const parent = dirname(root);
  // In this order, blocks that the image takes meanwhile do not seem to be missing.
  const roomBytes = diskRoomBytes(parent, reserves);
  const file = statSync(image, { throwIfNoEntry: false });
  // The pool outlives an image that someone has deleted, but it cannot be resized.
  const isOnDisk = fileSystem.blocks === statfsSync(parent).blocks;
  const reservedBytes = isOnDisk ? Math.max(0, ...reservesOn(fileSystem, reserves).map(({ bytes }) => bytes)) : 0;
  return {
    freeBytes: fileSystem.bavail * fileSystem.bsize - uncountedBytes - reservedBytes,
    isReadOnly: isReadOnly(root),
    errors: devices.reduce((sum, { all }) => sum + all, 0),
    writeErrors: devices.length === 0 ? 0 : Math.min(...devices.map(({ writes }) => writes)),
    image: file && {
      sizeBytes: fileSystem.blocks * fileSystem.bsize,
      backedBytes: Math.min(file.size, file.blocks * 512),
      diskRoomBytes: roomBytes,
    },
  };
}

export function diskRoomOf(path: string, reserves: readonly DiskReserve[]): ReturnType<StorageHost["diskRoom"]> {
  const nearest = nearestExistingPath(path);
  const directory = statSync(nearest).isDirectory() ? nearest : dirname(nearest);
  const { blocks, bsize } = statfsSync(directory);
  return {
    fileSystem: fileSystemIdOf(directory),
    roomBytes: diskRoomBytes(directory, reserves) - (isBtrfs(directory) ? uncountedBytesOf(directory) : 0),
    totalBytes: blocks * bsize,
  };
}

/** btrfs frees a deleted subvolume in the background, and XFS a deleted file. */
export async function awaitFreedSpace(directory: string): Promise<void> {
  if (isBtrfs(directory) && findHostProgram("btrfs")) {
    await run("btrfs", "filesystem", "sync", directory);
    await run("btrfs", "subvolume", "sync", directory);
  }
  if (["btrfs", "xfs"].includes(fileSystemTypeOf(directory))) await run("sync", "--file-system", directory);
}

function isReadOnly(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return false;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EROFS") return true;
    throw error;
  }
}

/** Creates and mounts the pool as needed. Idempotent. Returns whether the pool is in its image. */
export async function openPool({ root, image }: PoolPaths, reserves: readonly DiskReserve[]): Promise<boolean> {
  const blocker = poolBlocker();
  if (blocker !== undefined) throw new Error(`replicated volumes need ${blocker}`);
  makeDirectorySync(root);
  const hasImage = existsSync(image) || !isBtrfs(dirname(root));
  if (hasImage && !mountPointsBelowSync(realpathSync(root)).includes(realpathSync(root))) {
    if (readdirSync(root).length > 0)
      throw new Error(
        `mounting the pool would hide the files in ${root}; move them away, or put the directory on btrfs`,
      );
    if (!existsSync(image)) await createImage(image, reserves);
    await mountImage({ root, image });
  }
  for (const name of Object.values(localDirectories)) makeDirectorySync(join(root, name));
  return hasImage;
}

/** A crash at any step leaves a file system that is no larger than its image. */
export async function resizePool({ root, image }: PoolPaths, resize: PoolResize): Promise<void> {
  const { sizeBytes, backedBytes, releasesBlocks } = resize;
  const device = await loopDeviceOf(root);
  // Truncating another file to the size of this file system would destroy the one in it.
  if (Number(await run("losetup", "--noheadings", "--output", "BACK-INO", device)) !== statSync(image).ino)
    throw new Error("the image was replaced while it is mounted; reboot the node to use the new one");
  const fileSystemBytes = (): number => statfsSync(root).blocks * statfsSync(root).bsize;
  const resizeImage = async (bytes: number): Promise<void> => {
    truncateSync(image, bytes);
    await run("losetup", "--set-capacity", device);
  };

  // Only truncation returns blocks for certain: btrfs does not discard a range twice, even if it was allocated again.
  const truncates = releasesBlocks && statSync(image).blocks * 512 > backedBytes + overheadBytesMax;
  const keptBytes = truncates ? backedBytes : sizeBytes;
  if (keptBytes < fileSystemBytes()) await shrinkFileSystem(root, keptBytes);
  if (keptBytes < statSync(image).size) {
    await run("btrfs", "filesystem", "sync", root);
    await resizeImage(keptBytes);
    // ext4 counts the blocks as free only once its journal has them.
    await run("sync", image);
  }
  await run("fallocate", "--length", String(backedBytes), image);
  if (sizeBytes === fileSystemBytes()) return;
  await resizeImage(sizeBytes);
  await run("btrfs", "filesystem", "resize", "max", root);
}

async function shrinkFileSystem(root: string, bytes: number): Promise<void> {
  const shrink = () => run("btrfs", "filesystem", "resize", String(bytes), root);
  // Chunks that are mostly empty can leave no place for those that must move.
  const balance = () => run("btrfs", "balance", "start", "-dusage=50,limit=4", "-musage=50,limit=2", root);
  await shrink()
    .catch(() => balance().then(shrink))
    .catch((cause: unknown) => {
      throw new Error("btrfs could not shrink it; free up space on its disk", { cause });
    });
}

/** After an error, btrfs refuses `mount -o remount,rw`. It forgets the error only when its last mount is gone. */
export async function remountPool(pool: PoolPaths): Promise<void> {
  closeSync(openSync(pool.image, "r+"));
  await run("umount", pool.root);
  await mountImage(pool).catch(() => mountImage(pool, "ro"));
  if (isReadOnly(pool.root)) throw new Error("it is still mounted elsewhere, or its disk still fails");
}

async function mountImage({ root, image }: PoolPaths, access: "rw" | "ro" = "rw"): Promise<void> {
  await run("mount", "-t", "btrfs", "-o", `${mountOptions},${access}`, image, root).catch((cause: unknown) => {
    throw new Error(`failed to mount ${image}; the kernel needs the modules btrfs and loop`, { cause });
  });
  // Without direct I/O, the data is cached twice. Some file systems do not offer it.
  await runProgram(["losetup", "--direct-io=on", await loopDeviceOf(root)], { env, exitCodes: "any" });
}

/** Destroys the read-only snapshots of a pool that is a directory, because their files cannot be deleted one by one. */
export function destroyPoolSnapshots(directory: string, depth = 4): void {
  for (const entry of readdirSync(directory, { withFileTypes: true }).filter((each) => each.isDirectory())) {
    const path = join(directory, entry.name);
    const isMounted = mountPointsBelowSync(path).length > 0;
    if (!isMounted && isSubvolume(path) && destroySubvolume(path)) continue;
    if (!isMounted && depth > 1) destroyPoolSnapshots(path, depth - 1);
  }
}

async function createImage(image: string, reserves: readonly DiskReserve[]): Promise<void> {
  const partial = `${image}.new`;
  rmSync(partial, { force: true });
  createDiskGuard(dirname(image), reserves, "the disk has too little free space for a pool")(poolBytesMin);
  closeSync(openSync(partial, "wx", 0o600));
  await run("fallocate", "--length", String(poolBytesMin), partial);
  // Before version 6.7, the default is the page size, and a standby with larger sectors cannot receive every clone.
  const flags = ["--quiet", "--nodiscard", "--sectorsize", "4096", "--label", "kubun"];
  // Since version 6.19, this feature is the default, although Linux before 6.1 cannot mount it.
  const { stdout, stderr } = await runProgram(["mkfs.btrfs", "--features", "list-all"], { env, timeoutMs: 60_000 });
  if ((stdout + stderr).includes("block-group-tree")) flags.push("--features", "^block-group-tree");
  await run("mkfs.btrfs", ...flags, partial);
  renameDurablySync(partial, image);
}

const loopDeviceOf = async (root: string): Promise<string> =>
  (await run("findmnt", "--noheadings", "--output", "SOURCE", "--mountpoint", root)).trim();

const env = { PATH: hostSearchPath() };

const run = async (...command: readonly string[]): Promise<string> =>
  (await runProgram(command, { env, timeoutMs: 10 * 60_000 })).stdout;
