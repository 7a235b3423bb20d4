/**
 * When pods of a silent node can be replaced although the node is not given up. Pure. These are pods with a fence, which
 * stops them when their node loses its connection, and pods that have not started.
 */
import { controllerOf, fenceAfterMs, unreachableTaint } from "#api/index.ts";
import type { Pod, Taint } from "#api/types/core.v1.ts";
import { evictionTimeMs } from "./taints.ts";

/** `clockDriftMax` says how much slower than ours the clock of the node may run. */
const clockDriftMax = 0.01;
/** `killMs` is the time that a busy node needs to kill the containers after the fence. */
const killMs = 2_000;

export interface FenceFacts {
  readonly pod: Pod;
  readonly taints: readonly Taint[];
  /** Since the last heartbeat was seen here, which is later than the time when the node sent it. */
  readonly silentForMs: number;
  readonly nowMs: number;
}

/**
 * Returns the time until the pod has certainly stopped and must be deleted, or undefined if it stays, or has no fence.
 */
export function fencedPodGoesInMs({ pod, taints, silentForMs, nowMs }: FenceFacts): number | undefined {
  const fenceMs = fenceAfterMs(pod);
  if (fenceMs === undefined) return undefined;
  const leavesAtMs = pod.metadata.deletionTimestamp ? nowMs : evictionTimeMs(pod.spec?.tolerations, taints, nowMs);
  if (leavesAtMs === undefined) return undefined;
  return Math.max(0, leavesAtMs - nowMs, fenceMs * (1 + clockDriftMax) + killMs - silentForMs);
}

/**
 * Returns the time until a pod that was assigned to the node, but that its kubelet has not accepted, must be replaced.
 * Nothing is lost by that. Returns undefined if the pod stays, or if no controller would create another one.
 */
export function unstartedPodGoesInMs({ pod, taints, nowMs }: Omit<FenceFacts, "silentForMs">): number | undefined {
  const { metadata, spec, status } = pod;
  if (status?.startTime || metadata.deletionTimestamp || !controllerOf(pod)) return undefined;
  const leavesAtMs = evictionTimeMs(spec?.tolerations, taintsThatEvict(pod, taints), nowMs);
  return leavesAtMs === undefined ? undefined : Math.max(0, leavesAtMs - nowMs);
}

/** For both kinds of pods, the tolerated time begins when the node falls silent, not when it is given up. */
export function taintsOfSilence(taints: readonly Taint[]): readonly Taint[] {
  return taints.map((taint) => (taint.key === unreachableTaint ? { ...taint, effect: "NoExecute" } : taint));
}

/** Silence of the node alone does not evict a pod with a fence, because the pod may still be running. */
export function taintsThatEvict(pod: Pod, taints: readonly Taint[]): readonly Taint[] {
  return fenceAfterMs(pod) === undefined ? taints : taints.filter(({ key }) => key !== unreachableTaint);
}
