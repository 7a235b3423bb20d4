/**
 * Selects the pods that make room for a critical pod, if that pod reaches a full node without the scheduler's preemption.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/preemption
 */
import type { Pod } from "#api/types/core.v1.ts";
import { isCriticalPod } from "../eviction/ranking.ts";
import { firstInsufficientResource, hasPortConflict, type NodeCapacity } from "./admission.ts";
import { isStaticPod, podRequests, qosClassOf, specOf } from "./pod-spec.ts";

export const preemptionFailure = {
  reason: "Preempting",
  message: "Preempted in order to admit critical pod",
  isDisruption: true,
} as const;

/** Returns no victims unless `pod` is critical, and would fit without them. Static pods neither preempt nor yield. */
export function selectVictims(pod: Pod, { others, allocatable }: NodeCapacity): readonly Pod[] {
  if (!isCriticalPod(pod) || isStaticPod(pod) || hasPortConflict(pod, others)) return [];
  const isCandidate = (other: Pod) => !isStaticPod(other) && (specOf(other).priority ?? 0) < specOf(pod).priority!;
  const fitsBeside = (pods: readonly Pod[]) => !firstInsufficientResource(pod, { others: pods, allocatable });
  const spared = others.filter((other) => !isCandidate(other));
  if (!fitsBeside(spared)) return [];
  for (const candidate of others.filter(isCandidate).sort(mostProtectedFirst))
    if (fitsBeside([...spared, candidate])) spared.push(candidate);
  return others.filter((other) => !spared.includes(other));
}

function mostProtectedFirst(a: Pod, b: Pod): number {
  const descending = (valueOf: (pod: Pod) => number | undefined) => (valueOf(b) ?? 0) - (valueOf(a) ?? 0);
  return (
    descending(({ metadata }) => Number(!metadata.deletionTimestamp)) ||
    descending((pod) => ["BestEffort", "Burstable", "Guaranteed"].indexOf(qosClassOf(pod))) ||
    descending((pod) => podRequests(pod).get("memory")) ||
    descending((pod) => podRequests(pod).get("cpu"))
  );
}
