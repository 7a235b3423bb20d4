/**
 * Limits evictions while local volumes cause a disk's shortage. No eviction frees a volume, so upstream evicts every pod
 * of the node, and the shortage remains. Pure.
 */
import type { DiskSpace } from "#node/runtime/index.ts";
import { type EvictionCandidate, hiddenBytesOf, measuredUsageOf } from "./ranking.ts";
import { signalResourceOf, type StarvedResource } from "./usage.ts";

export interface VolumeUsage extends DiskSpace {
  /** `namespace/name`, or the directory's name if no pod has mounted it. */
  readonly claim: string;
  /** Why the size is unknown. A large volume can time out, but an error is usually its owner's doing. */
  readonly failure?: "Error" | "Timeout" | undefined;
}

export interface DiskReading {
  /** In the unit of the signal. */
  readonly available: number;
  readonly volumes: readonly VolumeUsage[];
  /** The namespaces that have evictable pods. */
  readonly namespaces: ReadonlySet<string>;
}

/** Logs and databases change the free space a little all the time. */
const significantShare = 0.1;
/** Freeing a smaller share of the free space only lets a growing volume cause the next eviction. */
const lastingShare = 0.25;

export const hasChanged = (earlier: DiskReading, available: number): boolean =>
  Math.abs(earlier.available - available) > significantShare * earlier.available;

const ownUsageOf = (candidates: readonly EvictionCandidate[], shortage: StarvedResource): number =>
  candidates.every(({ usage }) => usage) ? measuredUsageOf(candidates, shortage) : Infinity;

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
  const size = sumOf(now.volumes.map((each) => (each.failure ? Number.MAX_SAFE_INTEGER : each[unit])));
  if (size <= Math.max(shortage.deficit, ownUsageOf(candidates, shortage))) return candidates;

  const lost = earlier.available - now.available;
  const hiddenBytesMin = Math.max(shortage.deficit, Math.min(size, now.available * lastingShare));
  if (lost <= 0 || !hasChanged(earlier, now.available))
    return candidates.filter((each) => unit === "bytes" && hiddenBytesOf(each) >= hiddenBytesMin);

  const ownersOf = (volumes: readonly VolumeUsage[]) =>
    candidates.filter(({ pod }) => volumes.some((each) => namespaceOf(each) === pod.metadata.namespace));
  const unknown = [...earlier.volumes, ...now.volumes].filter(({ failure }) => failure);
  const growths = growthByNamespace(earlier, now, { unit, skipped: new Set(unknown.map(({ claim }) => claim)) });
  if (sumOf([...growths.values()]) >= lost / 2) {
    const largest = Math.max(...growths.values());
    return candidates.filter(({ pod }) => growths.get(pod.metadata.namespace) === largest);
  }
  const broken = unknown.filter(({ failure }) => failure === "Error");
  // A volume cannot have grown if its namespace had no pods.
  const suspected = [broken, unknown].find((all) => all.some((each) => earlier.namespaces.has(namespaceOf(each))));
  const mayBeOfPods = suspected === unknown && ownUsageOf(candidates, shortage) >= lost / 2;
  return suspected && !mayBeOfPods ? ownersOf(suspected) : candidates;
}

function growthByNamespace(
  earlier: DiskReading,
  now: DiskReading,
  { unit, skipped }: { readonly unit: keyof DiskSpace; readonly skipped: ReadonlySet<string> },
): ReadonlyMap<string, number> {
  const growths = new Map<string, number>();
  const add = (volume: VolumeUsage, amount: number): void => {
    const namespace = namespaceOf(volume);
    if (!skipped.has(volume.claim)) growths.set(namespace, (growths.get(namespace) ?? 0) + amount);
  };
  for (const each of now.volumes) add(each, each[unit]);
  for (const each of earlier.volumes) add(each, -each[unit]);
  return growths;
}

const namespaceOf = ({ claim }: VolumeUsage): string => claim.split("/")[0]!;

const sumOf = (amounts: readonly number[]): number => amounts.reduce((sum, each) => sum + each, 0);
