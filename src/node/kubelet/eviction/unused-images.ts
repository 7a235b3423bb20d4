/** Which images are removed to free space. */
import type { ImageStatus, Supply } from "#node/runtime/index.ts";
import { defaultDiskMax } from "./thresholds.ts";

export interface ImagePolicy {
  /** Images are removed when more than this percentage of the disk is used. The default is 85; see `bytesToFree`. */
  readonly highThresholdPercent: number | undefined;
  /** The removal of images goes on until less than this is used. */
  readonly lowThresholdPercent: number;
  /** Younger images stay, unless pods must be evicted otherwise. */
  readonly minimumAgeMs: number;
}

export interface ImageRecord {
  readonly image: ImageStatus;
  readonly isUsed: boolean;
  readonly firstSeenMs: number;
  readonly lastUsedMs: number;
}

export type ImageRecords = ReadonlyMap<string, ImageRecord>;

/** `used` has ids and names. */
export function recordImages(
  before: ImageRecords | undefined,
  images: readonly ImageStatus[],
  used: ReadonlySet<string>,
  nowMs: number,
): ImageRecords {
  return new Map(
    images.map((image) => {
      const isUsed = [image.id, ...image.repoDigests, ...image.repoTags].some((name) => used.has(name));
      const known = before?.get(image.id);
      // An image that was there before the kubelet started can be removed at once.
      const firstSeenMs = known?.firstSeenMs ?? (before ? nowMs : Number.NEGATIVE_INFINITY);
      return [
        image.id,
        { image, isUsed, firstSeenMs, lastUsedMs: isUsed ? nowMs : (known?.lastUsedMs ?? firstSeenMs) },
      ];
    }),
  );
}

/** Returns the images that can go, the longest unused first, until `bytes` are free. */
export function imagesToRemove(
  records: ImageRecords,
  { bytes, minimumAgeMs, nowMs }: { readonly bytes: number; readonly minimumAgeMs: number; readonly nowMs: number },
): readonly ImageStatus[] {
  const unused = [...records.values()]
    .filter(({ image, isUsed, firstSeenMs }) => !image.pinned && !isUsed && nowMs - firstSeenMs >= minimumAgeMs)
    .sort((a, b) => compare(a.lastUsedMs, b.lastUsedMs) || compare(a.firstSeenMs, b.firstSeenMs));
  let freed = 0;
  return unused.flatMap(({ image }) => {
    if (freed >= bytes) return [];
    freed += image.sizeBytes;
    return [image];
  });
}

const compare = (a: number, b: number): number => (a === b ? 0 : a - b);

const defaultHighThresholdPercent = 85;

/**
 * Returns how much must be freed to come back to the low threshold, or 0 if the disk is not used above the high one.
 * Without a flag, a large disk counts as one of 100 GiB.
 */
export function bytesToFree(policy: ImagePolicy, { available, capacity }: Supply): number {
  const { highThresholdPercent = defaultHighThresholdPercent, lowThresholdPercent } = policy;
  const counted = policy.highThresholdPercent === undefined ? Math.min(capacity, defaultDiskMax) : capacity;
  if (available > (counted * (100 - highThresholdPercent)) / 100) return 0;
  return Math.max(0, Math.floor((counted * (100 - lowThresholdPercent)) / 100) - available);
}
