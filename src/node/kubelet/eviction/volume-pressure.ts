/**
 * Limits evictions while local volumes cause a disk's shortage. No eviction frees a volume, so upstream evicts every pod
 * of the node, and the shortage remains. Pure.
 */
import type { DiskSpace } from "#node/runtime/index.ts";
import { type EvictionCandidate, hiddenBytesOf } from "./ranking.ts";
import { podUsageForSignal, signalResourceOf, type StarvedResource } from "./usage.ts";

export interface VolumeUsage extends DiskSpace {
  /** `namespace/name`, or the directory's name if no pod has mounted it. */
  readonly claim: string;
}

export interface DiskReading {
  /** In the unit of the signal. */
  readonly available: number;
  readonly volumes: readonly VolumeUsage[];
}

/** Logs and databases change the free space a little all the time. */
const significantShare = 0.1;
/** Freeing a smaller share of the free space only lets a growing volume cause the next eviction. */
const lastingShare = 0.25;

export const hasChanged = (earlier: DiskReading, available: number): boolean =>
  Math.abs(earlier.available - available) > significantShare * earlier.available;

const ownUsageOf = (candidates: readonly EvictionCandidate[], shortage: StarvedResource): number =>
  sumOf(candidates.map(({ usage }) => (usage ? podUsageForSignal(usage, shortage) : Infinity)));

/** Reports whether the candidates' own files are too small to end the shortage for long. */
export const isEvictionFutile = (
  candidates: readonly EvictionCandidate[],
  shortage: Required<StarvedResource>,
  available: number,
): boolean => ownUsageOf(candidates, shortage) < Math.max(shortage.deficit, available * lastingShare);

/**
 * Returns the candidates whose eviction may at least keep the shortage from growing. Returns all of them if something
 * other than volumes causes the shortage, or has made it worse since the `earlier` reading.
 */
export function findSuspects<T extends EvictionCandidate>(
  candidates: readonly T[],
  shortage: Required<StarvedResource>,
  now: DiskReading,
  earlier = now,
): readonly T[] {
  const unit = signalResourceOf(shortage.signal) === "inodes" ? "inodes" : "bytes";
  const sizeOf = ({ volumes }: DiskReading, prefix = "") =>
    sumOf(volumes.filter(({ claim }) => claim.startsWith(prefix)).map((each) => each[unit]));
  const growthOf = (prefix?: string) => sizeOf(now, prefix) - sizeOf(earlier, prefix);
  if (sizeOf(now) <= Math.max(shortage.deficit, ownUsageOf(candidates, shortage))) return candidates;

  const lost = earlier.available - now.available;
  const hiddenBytesMin = Math.max(shortage.deficit, Math.min(sizeOf(now), now.available * lastingShare));
  if (lost <= 0 || !hasChanged(earlier, now.available))
    return candidates.filter((each) => unit === "bytes" && hiddenBytesOf(each) >= hiddenBytesMin);
  if (growthOf() < lost / 2) return candidates;
  const largestGrowth = Math.max(...now.volumes.map(({ claim }) => growthOf(`${claim.split("/")[0]}/`)));
  return candidates.filter(({ pod }) => largestGrowth > 0 && growthOf(`${pod.metadata.namespace}/`) === largestGrowth);
}

const sumOf = (amounts: readonly number[]): number => amounts.reduce((sum, each) => sum + each, 0);
