/**
 * Decides how large a pool's image is. Its file system is large enough for every claim, as far as the disk has room. But
 * the disk allocates only what is in use, and some headroom. Pure.
 */
import type { PoolImage, PoolResize, PoolSize } from "./storage-host.ts";

export interface PoolDemand {
  readonly freeBytes: number;
  /** What a copy is about to write. */
  readonly wantedBytes: number;
  /** The sum of the claims' sizes. */
  readonly promisedBytes: number;
}

const gibibyte = 2 ** 30;
export const poolBytesMin = 2 * gibibyte;
/** More than pods write to the page cache while the pool grows, and enough for btrfs to allocate a chunk. */
const headroomBytes = gibibyte;
/** Smaller changes are not worth a resize. */
const stepBytes = 2 ** 27;
/** The pool cannot grow while it shrinks, so it shrinks in short steps. */
const shrinkBytesMax = 2 * gibibyte;

const roundUp = (bytes: number): number => Math.ceil(bytes / gibibyte) * gibibyte;
const roundDown = (bytes: number): number => Math.floor(bytes / stepBytes) * stepBytes;

/** Leaves a step to the ordinary volumes. */
const ceilingOf = ({ backedBytes, diskRoomBytes }: PoolImage): number =>
  roundDown(backedBytes + Math.max(0, diskRoomBytes - stepBytes));

/** Returns what can be written to the pool if it grows as far as its disk allows. */
export const poolRoomOf = (image: PoolImage, freeBytes: number): number =>
  Math.max(ceilingOf(image), image.backedBytes) - (image.sizeBytes - freeBytes);

/** Returns the size that the pool needs now, or undefined if it has it. Never returns blocks to the disk. */
export function planPoolSize(image: PoolImage, demand: PoolDemand): PoolSize | undefined {
  const usedBytes = image.sizeBytes - demand.freeBytes;
  const ceiling = ceilingOf(image);
  const neededBytes = usedBytes + demand.wantedBytes + headroomBytes;
  const grown = neededBytes > image.backedBytes ? Math.min(roundUp(neededBytes), ceiling) : 0;
  const backedBytes = Math.max(grown, roundDown(image.backedBytes));
  const sizeBytes = Math.max(backedBytes, promisedSizeOf(image, demand));
  // A hole that the disk cannot fill would turn a pod's ENOSPC into an I/O error of the whole pool.
  const isOverpromised = image.sizeBytes > Math.max(ceiling, usedBytes) + 2 * stepBytes;
  const isTooSmall = demand.freeBytes < demand.promisedBytes && sizeBytes > image.sizeBytes + 2 * stepBytes;
  return backedBytes > image.backedBytes || isOverpromised || isTooSmall ? { sizeBytes, backedBytes } : undefined;
}

/** Returns the next step that returns unused blocks to the disk, or undefined if there are too few. */
export function planPoolShrink(image: PoolImage, demand: PoolDemand): PoolResize | undefined {
  const usedBytes = image.sizeBytes - demand.freeBytes;
  const neededBytes = Math.max(poolBytesMin, roundUp(usedBytes + headroomBytes + 2 * stepBytes));
  if (image.backedBytes - neededBytes < 2 * stepBytes) return undefined;
  const backedBytes = Math.max(neededBytes, roundDown(image.backedBytes - shrinkBytesMax));
  return { backedBytes, sizeBytes: Math.max(backedBytes, promisedSizeOf(image, demand)), releasesBlocks: true };
}

/** A time in which the image was larger than it needs to be, and its contents hardly grew. */
export interface SparePeriod {
  readonly sinceMs: number;
  readonly leastUsedBytes: number;
}

/** A pool that shrinks has little room left, so pods that are filling it start the period again. */
export function extendSparePeriod(period: SparePeriod | undefined, usedBytes: number, nowMs: number): SparePeriod {
  return period && usedBytes <= period.leastUsedBytes + 2 * stepBytes
    ? { ...period, leastUsedBytes: Math.min(period.leastUsedBytes, usedBytes) }
    : { sinceMs: nowMs, leastUsedBytes: usedBytes };
}

/** A scrub can make btrfs allocate two copies of a metadata chunk for good, each up to a tenth of the file system. */
export const hasRoomForScrub = (image: PoolImage | undefined, roomBytes: number): boolean =>
  roomBytes >= headroomBytes + 2 * Math.min(gibibyte, (image?.sizeBytes ?? Infinity) / 10);

export const isShrinking = (from: PoolSize, to: PoolResize): boolean =>
  to.releasesBlocks ?? to.sizeBytes < from.sizeBytes;

const promisedSizeOf = (image: PoolImage, { freeBytes, promisedBytes }: PoolDemand): number =>
  promisedBytes === 0
    ? 0
    : Math.min(roundUp(image.sizeBytes - freeBytes + promisedBytes + headroomBytes), ceilingOf(image));
