/** Ranks pods for node-pressure eviction, and builds the status message of the evicted pod. */
import { formatQuantity, quantityFromValue } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { containersOf, isStaticPod, specOf, parseQuantityValue } from "../pod/pod-spec.ts";
import type { SignalObservations } from "./pressure.ts";
import { exceededStorageLimit } from "./storage-limits.ts";
import { thresholdQuantityOf, type Threshold } from "./thresholds.ts";
import {
  type ContainerEvictionStats,
  type PodUsage,
  podRequestForSignal,
  signalResourceOf,
  type StarvedResource,
  podUsageForSignal,
} from "./usage.ts";

export interface EvictionCandidate {
  readonly pod: Pod;
  /** Undefined if it could not be measured. */
  readonly usage: PodUsage | undefined;
}

/** Metadata and rewritten files account for smaller differences. */
const hiddenBytesMin = 4 * 2 ** 20;
/** When one namespace's files make those of another negligible. */
const dominance = { bytesMin: 64 * 2 ** 20, factor: 20 };
const systemCriticalPriority = 2_000_000_000;

/** Critical pods are never evicted, and are admitted even under pressure. */
export const isCriticalPod = (pod: Pod): boolean =>
  isStaticPod(pod) || (specOf(pod).priority ?? 0) >= systemCriticalPriority;

/**
 * Sorts the candidates in upstream's eviction order: unmeasurable pods first, then pods that exceed their request, then
 * by lowest priority, then by largest excess over the request. Requests are ignored for PIDs. A pod above its storage
 * limit also ranks first, because it is about to be evicted anyway. Pods that may be hiding data come next.
 * Unlike upstream, namespaces with negligible files come last, so that a storage request cannot sacrifice the neighbors.
 */
export function rankForEviction<T extends EvictionCandidate>(
  candidates: readonly T[],
  shortage: StarvedResource,
): readonly T[] {
  const isPids = shortage.signal === "pid.available";
  const evictable = candidates.filter(({ pod }) => !isCriticalPod(pod));
  const measured = measuredUsageOf(evictable, shortage);
  const isUnexplained = signalResourceOf(shortage.signal) === "ephemeral-storage" && measured < (shortage.deficit ?? 0);
  const negligible = negligibleAmong(evictable, shortage);
  return evictable
    .map((candidate) => {
      const { pod, usage } = candidate;
      const excess = usage
        ? podUsageForSignal(usage, shortage) - podRequestForSignal(pod, shortage.signal)
        : Number.POSITIVE_INFINITY;
      const hidden = isUnexplained ? hiddenBytesOf(candidate) : 0;
      const group =
        usage === undefined || exceededStorageLimit(pod, usage) !== undefined
          ? 0
          : isPids || excess > 0 || hidden > 0
            ? 1
            : 2;
      const isLast = group > 0 && hidden === 0 && negligible.has(candidate);
      return { candidate, excess, isLast, group, hidden, priority: priorityOf(candidate) };
    })
    .sort(
      (a, b) =>
        Number(a.isLast) - Number(b.isLast) ||
        a.group - b.group ||
        b.hidden - a.hidden ||
        a.priority - b.priority ||
        (a.excess === b.excess ? 0 : b.excess - a.excess),
    )
    .map(({ candidate }) => candidate);
}

export const measuredUsageOf = (candidates: readonly EvictionCandidate[], shortage: StarvedResource): number =>
  candidates.reduce((sum, { usage }) => sum + (usage ? podUsageForSignal(usage, shortage) : 0), 0);

/** Returns the candidates whose namespace is dwarfed by the largest one, unless they have a lower priority. */
function negligibleAmong(
  candidates: readonly EvictionCandidate[],
  shortage: StarvedResource,
): ReadonlySet<EvictionCandidate> {
  const [largest, ...others] = Array.from(Map.groupBy(candidates, ({ pod }) => pod.metadata.namespace).values())
    .map((all) => ({ all, bytes: measuredUsageOf(all, shortage) }))
    .sort((a, b) => b.bytes - a.bytes);
  if (signalResourceOf(shortage.signal) !== "ephemeral-storage" || !largest || largest.bytes < dominance.bytesMin)
    return new Set();
  const priority = Math.max(...largest.all.map(priorityOf));
  const small = others.flatMap(({ all, bytes }) => (bytes * dominance.factor < largest.bytes ? all : []));
  return new Set(small.filter((each) => priorityOf(each) >= priority));
}

const priorityOf = ({ pod }: EvictionCandidate): number => specOf(pod).priority ?? 0;

/**
 * Returns the bytes that a pod has written but that were not found. Returns 0 for a pod with persistent storage,
 * because the kernel does not count writes by volume, and a database would otherwise always rank first.
 */
export function hiddenBytesOf({ pod, usage }: EvictionCandidate): number {
  const isPersistent = specOf(pod).volumes?.some(
    (each) => each.persistentVolumeClaim ?? each.ephemeral ?? each.hostPath ?? each.nfs,
  );
  if (isPersistent || usage?.writtenBytes === undefined) return 0;
  const bytes =
    usage.writtenBytes - podUsageForSignal(usage, { signal: "nodefs.available", hasDedicatedImageFs: false });
  return bytes < hiddenBytesMin ? 0 : bytes;
}

/** Returns upstream's message, in which every sentence ends with a space. */
export function evictionMessage(
  { pod, usage }: EvictionCandidate,
  threshold: Threshold,
  supplies: SignalObservations,
): string {
  const resource = signalResourceOf(threshold.signal);
  const supply = supplies[threshold.signal]!;
  const quantity = format(thresholdQuantityOf(threshold.value, supply));
  return [
    `The node was low on resource: ${resource}. `,
    `Threshold quantity: ${quantity}, available: ${format(supply.available)}. `,
    ...containersOf(pod).flatMap(({ container, role }) => {
      const used = usage?.containers.find(({ name }) => name === container.name);
      const amount = used && role !== "ephemeral" ? amountUsed(used, resource) : 0;
      const request = container.resources?.requests?.[resource] ?? "0";
      if (amount <= parseQuantityValue(request)) return [];
      const what = `Container ${container.name} was using ${format(amount)}, request is ${request}`;
      return [`${what}, has larger consumption of ${resource}. `];
    }),
  ].join("");
}

function amountUsed(
  { memoryBytes, layer, logs }: ContainerEvictionStats,
  resource: ReturnType<typeof signalResourceOf>,
): number {
  if (resource === "memory") return memoryBytes;
  return resource === "ephemeral-storage" ? layer.bytes + logs.bytes : 0;
}

const format = (amount: number): string => formatQuantity(quantityFromValue(amount, "BinarySI"));
