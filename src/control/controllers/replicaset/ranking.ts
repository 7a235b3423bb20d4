/**
 * Orders surplus pods for deletion, as upstream: pods that are not running or not ready first, then pods that share a
 * node, then younger pods. The order is total, so the result is deterministic.
 */
import { isSidecar, parseTime } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { isPodActive, isPodReady, readySinceMs } from "../shared/pods.ts";

export const deletionCostAnnotation = "controller.kubernetes.io/pod-deletion-cost";

/** Returns the pods in deletion order. `related` lists the pods used to compute how crowded each node is. */
export function rankForDeletion(pods: readonly Pod[], related: readonly Pod[], nowMs: number): readonly Pod[] {
  const crowd = new Map<string, number>();
  for (const pod of related) {
    const node = pod.spec?.nodeName;
    if (node && isPodActive(pod)) crowd.set(node, (crowd.get(node) ?? 0) + 1);
  }
  return pods
    .map((pod) => rankedPod(pod, crowd, nowMs))
    .sort(compare)
    .map((each) => each.pod);
}

/** Orders a Job's pods so that the least work is lost: by exact age, and regardless of deletion cost and node. */
export function rankByProgress(pods: readonly Pod[]): readonly Pod[] {
  const ranksOf = (pod: Pod) => [
    ...startupRanks(pod),
    -(readySinceMs(pod) ?? Number.MAX_SAFE_INTEGER),
    -restarts(pod, "regular"),
    -restarts(pod, "sidecar"),
    -(parseTime(pod.metadata.creationTimestamp) ?? 0),
  ];
  return pods
    .map((pod) => ({ pod, ranks: ranksOf(pod), tieBreak: "" }))
    .sort(compare)
    .map((each) => each.pod);
}

const phaseRanks: Record<string, number> = { Pending: 0, Unknown: 1, Running: 2 };

const startupRanks = (pod: Pod): readonly number[] => [
  pod.spec?.nodeName ? 1 : 0,
  getKey(phaseRanks, pod.status?.phase ?? "Pending") ?? 0,
  isPodReady(pod) ? 1 : 0,
];

interface RankedPod {
  readonly pod: Pod;
  /** Compared lexicographically. Lower ranks are deleted first. */
  readonly ranks: readonly number[];
  readonly tieBreak: string;
}

function rankedPod(pod: Pod, crowd: ReadonlyMap<string, number>, nowMs: number): RankedPod {
  const node = pod.spec?.nodeName;
  const ready = isPodReady(pod);
  const ranks = [
    ...startupRanks(pod),
    deletionCost(pod),
    -(crowd.get(node ?? "") ?? 0),
    ready ? ageBucket(readySinceMs(pod), nowMs) : 0,
    -restarts(pod, "regular"),
    -restarts(pod, "sidecar"),
    ageBucket(parseTime(pod.metadata.creationTimestamp), nowMs),
  ];
  return { pod, ranks, tieBreak: pod.metadata.uid ?? pod.metadata.name ?? "" };
}

function compare(a: RankedPod, b: RankedPod): number {
  for (let i = 0; i < a.ranks.length; i++) {
    const difference = a.ranks[i]! - b.ranks[i]!;
    if (difference !== 0) return difference;
  }
  return a.tieBreak < b.tieBreak ? -1 : a.tieBreak > b.tieBreak ? 1 : 0;
}

/**
 * Returns the age on a logarithmic scale (KEP-2185), so that pods of similar age tie and their random UID decides. A
 * missing time counts as now.
 */
function ageBucket(sinceMs: number | undefined, nowMs: number): number {
  const ageMs = sinceMs === undefined ? 0 : nowMs - sinceMs;
  return ageMs > 0 ? Math.floor(Math.log2(ageMs * 1e6)) : -1;
}

export function deletionCost(pod: Pod): number {
  const text = pod.metadata.annotations?.[deletionCostAnnotation];
  return text !== undefined && /^(0|-?[1-9][0-9]*)$/.test(text) ? Number(text) : 0;
}

function restarts(pod: Pod, kind: "regular" | "sidecar"): number {
  if (kind === "regular") return Math.max(0, ...(pod.status?.containerStatuses ?? []).map((each) => each.restartCount));
  const sidecars = new Set((pod.spec?.initContainers ?? []).filter(isSidecar).map((each) => each.name));
  const statuses = (pod.status?.initContainerStatuses ?? []).filter((each) => sidecars.has(each.name));
  return Math.max(0, ...statuses.map((each) => each.restartCount));
}
