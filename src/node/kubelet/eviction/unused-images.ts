/** Selects the images that garbage collection removes. */
import type { ImageStatus, SignalObservation } from "#node/runtime/index.ts";
import { diskThresholdBytesMax } from "./thresholds.ts";

export interface ImageGcPolicy {
  /** Disk usage above which garbage collection starts. Defaults to 85; see `bytesToFree`. */
  readonly highThresholdPercent: number | undefined;
  /** Disk usage at which garbage collection stops. */
  readonly lowThresholdPercent: number;
  /** Younger images are kept, unless pods would otherwise be evicted. */
  readonly minimumAgeMs: number;
  /** An image that has been unused for longer is removed even if the disk has space. 0 or undefined disables this. */
  readonly maximumAgeMs?: number;
}

export interface ImageRecord {
  readonly image: ImageStatus;
  readonly isUsed: boolean;
  readonly firstSeenMs: number;
  readonly lastUsedMs: number;
}

export type ImageRecords = ReadonlyMap<string, ImageRecord>;

/** `used` contains image IDs and names. */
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
      // The minimum age does not protect images that were present before the kubelet started.
      const firstSeenMs = known?.firstSeenMs ?? (before ? nowMs : Number.NEGATIVE_INFINITY);
      return [
        image.id,
        { image, isUsed, firstSeenMs, lastUsedMs: isUsed ? nowMs : (known?.lastUsedMs ?? firstSeenMs) },
      ];
    }),
  );
}

/** Returns enough removable images to free `bytes`, least recently used first. */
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

/** Earlier use is unknown, so no image counts as unused before `startedAtMs`. */
export function expiredImages(
  records: ImageRecords,
  {
    maximumAgeMs,
    startedAtMs,
    nowMs,
  }: { readonly maximumAgeMs: number; readonly startedAtMs: number; readonly nowMs: number },
): readonly ImageStatus[] {
  return [...records.values()]
    .filter(
      ({ image, isUsed, lastUsedMs }) =>
        !image.pinned && !isUsed && nowMs - Math.max(lastUsedMs, startedAtMs) > maximumAgeMs,
    )
    .map(({ image }) => image);
}

const compare = (a: number, b: number): number => (a === b ? 0 : a - b);

const defaultHighThresholdPercent = 85;

/**
 * Returns the bytes to free to reach the low threshold, or 0 if usage is below the high threshold. With the default
 * threshold, the disk's capacity is capped at 100 GiB.
 */
export function bytesToFree(policy: ImageGcPolicy, { available, capacity }: SignalObservation): number {
  const { highThresholdPercent = defaultHighThresholdPercent, lowThresholdPercent } = policy;
  const counted = policy.highThresholdPercent === undefined ? Math.min(capacity, diskThresholdBytesMax) : capacity;
  if (available > (counted * (100 - highThresholdPercent)) / 100) return 0;
  return Math.max(0, Math.floor((counted * (100 - lowThresholdPercent)) / 100) - available);
}
