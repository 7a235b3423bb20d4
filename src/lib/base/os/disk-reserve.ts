/** Keeps kubun's own copies, such as backups, snapshots and images, from filling a disk until pods are evicted. */
import { existsSync, statfsSync, type StatsFs } from "node:fs";
import { dirname } from "node:path";
import { diskFullMessage, DiskShortageError } from "./disk-full.ts";

/**
 * The kubelet's eviction thresholds: it evicts pods when the file system of `directory` has fewer free bytes or inodes.
 */
export interface DiskReserve {
  readonly directory: string;
  readonly bytes: number;
  readonly inodes: number;
}

/** The margin above the reserve absorbs what pods and the copy itself write between two checks. */
const margin = { share: 0.05, bytesMax: 256 * 2 ** 20, inodeShare: 0.01, inodesMax: 10_000 };

/** Call it before each write, with its size if that is known. Throws if the write would bring the node close to eviction. */
export type DiskGuard = (bytes?: number) => void;

/** A writer calls its guard for every file and chunk, so the disk is checked only after this much data or time. */
const guardStep = { bytes: 256 * 1024, ms: 5 };
/** The least that a file or a directory takes. */
export const diskBlockBytes = 4096;

/**
 * Returns a guard for writes below `path`. It reads the free space from the file system, so it also accounts for whole
 * blocks, inodes and other writers.
 */
export function createDiskGuard(
  path: string,
  reserves: readonly DiskReserve[],
  complaint = diskFullMessage,
): DiskGuard {
  let checkedMs = -Infinity;
  let uncheckedBytes = 0;
  return (bytes = 0) => {
    uncheckedBytes += Math.max(bytes, diskBlockBytes);
    if (uncheckedBytes < guardStep.bytes && performance.now() - checkedMs < guardStep.ms) return;
    const shortage = findDiskShortage(path, reserves, { bytes });
    if (shortage !== undefined)
      throw new DiskShortageError(`${complaint}: ${shortage}`, Math.max(0, bytes - diskRoomBytes(path, reserves)));
    checkedMs = performance.now();
    uncheckedBytes = 0;
  };
}

/** Calls the guard before it yields each chunk. */
export async function* guardChunks(chunks: AsyncIterable<Uint8Array>, guard: DiskGuard): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    guard(chunk.length);
    yield chunk;
  }
}

export interface DiskSpaceRequest {
  /** The bytes that are about to be written. */
  readonly bytes?: number;
  /** Fraction of the margin that must remain free. Defaults to 1. */
  readonly marginShare?: number;
}

/**
 * Returns why the file system of `path` is too full for more data, or undefined if there is space. `path` need not
 * exist yet.
 */
export function findDiskShortage(
  path: string,
  reserves: readonly DiskReserve[],
  { bytes = 0, marginShare = 1 }: DiskSpaceRequest = {},
): string | undefined {
  const disk = statFileSystem(path);
  const { keptBytes, keptInodes } = keptOn(disk, reserves, marginShare);
  const freeBytes = disk.bavail * disk.bsize;
  const advice = "so that no pod is evicted; free up space, or lower --eviction-hard";
  if (freeBytes - bytes < keptBytes) {
    const needed = bytes > 0 ? `${megabytes(bytes)} are needed, ` : "";
    const reserve = keptBytes > 0 ? `, and ${megabytes(keptBytes)} must stay free ${advice}` : "";
    return `${needed}${megabytes(freeBytes)} are free${reserve}`;
  }
  return disk.ffree < keptInodes ? `${Math.ceil(keptInodes)} inodes must stay free ${advice}` : undefined;
}

/** Returns the bytes that may be written to the file system of `path` before `findDiskShortage` objects. May be negative. */
export function diskRoomBytes(path: string, reserves: readonly DiskReserve[]): number {
  const disk = statFileSystem(path);
  return disk.bavail * disk.bsize - keptOn(disk, reserves, 1).keptBytes;
}

function keptOn(disk: StatsFs, reserves: readonly DiskReserve[], marginShare: number) {
  const own = reservesOn(disk, reserves);
  const reserveOf = (unit: "bytes" | "inodes", extra: number) => {
    const reserved = Math.max(0, ...own.map((each) => each[unit]));
    return reserved === 0 ? 0 : reserved + marginShare * extra;
  };
  return {
    keptBytes: reserveOf("bytes", Math.min(margin.bytesMax, margin.share * disk.blocks * disk.bsize)),
    keptInodes: reserveOf("inodes", Math.min(margin.inodesMax, margin.inodeShare * disk.files)),
  };
}

export const reservesOn = (disk: StatsFs, reserves: readonly DiskReserve[]): readonly DiskReserve[] =>
  reserves.filter(({ directory }) => isSameFileSystem(statFileSystem(directory), disk));

/** Returns statistics for the file system that holds, or would hold, `path`. */
export const statFileSystem = (path: string): StatsFs => statfsSync(nearestExistingPath(path));

export const nearestExistingPath = (path: string): string =>
  existsSync(path) || path === dirname(path) ? path : nearestExistingPath(dirname(path));

/**
 * Compares file systems by their statistics. Device numbers do not work here, because each btrfs subvolume has its own
 * number. Two disks with identical statistics are mistaken for one, which is safe.
 */
const isSameFileSystem = (a: StatsFs, b: StatsFs): boolean =>
  a.type === b.type && a.blocks === b.blocks && a.bsize === b.bsize;

const megabytes = (bytes: number): string => `${Math.ceil(bytes / 1e6)} MB`;
