/** Decides which pods the pod garbage collector deletes. Pure. */
import { findCondition, outOfServiceTaint, parseTime } from "#api/index.ts";
import { hasKeepPodsLabel } from "#api/kubun/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { isPodTerminal } from "../shared/pods.ts";

export interface PodGcInput {
  /** Must include all terminated and terminating pods, and all pods on missing nodes. */
  readonly pods: readonly Pod[];
  readonly hasNode: (name: string) => boolean;
  /** A user has marked the node as permanently down with the taint `node.kubernetes.io/out-of-service`. */
  readonly isOutOfService: (nodeName: string) => boolean;
  /** Returns how long the node has been missing. */
  readonly missingForMs: (nodeName: string) => number;
  readonly quarantineMs: number;
  /** 0 means no limit. */
  readonly terminatedMax: number;
}

export interface PodGcPlan {
  /** Pods whose node is missing from the informer. Confirm with the API server before deleting them. */
  readonly orphaned: readonly Pod[];
  /** Terminating pods on an out-of-service node, where no kubelet will confirm termination. */
  readonly abandoned: readonly Pod[];
  /** Terminating pods that were never scheduled, so no kubelet will confirm termination. */
  readonly unscheduled: readonly Pod[];
  /** The terminated pods beyond the retention limit: evicted ones first, and then the oldest. */
  readonly surplus: readonly Pod[];
}

export function planPodGc(input: PodGcInput): PodGcPlan {
  const { pods, hasNode, isOutOfService, missingForMs, quarantineMs, terminatedMax } = input;
  const orphaned = pods.filter((pod) => {
    const node = pod.spec?.nodeName;
    return node !== undefined && node !== "" && !hasNode(node) && missingForMs(node) >= quarantineMs;
  });
  const abandoned = pods.filter(
    (pod) => pod.metadata.deletionTimestamp && pod.spec?.nodeName && isOutOfService(pod.spec.nodeName),
  );
  const unscheduled = pods.filter((pod) => pod.metadata.deletionTimestamp && !pod.spec?.nodeName);
  const leaving = new Set(orphaned);
  const terminated = pods.filter((pod) => isPodTerminal(pod) && !pod.metadata.deletionTimestamp && !leaving.has(pod));
  const count = terminatedMax > 0 ? Math.max(0, terminated.length - terminatedMax) : 0;
  return {
    orphaned,
    abandoned,
    unscheduled,
    surplus: terminated.sort((a, b) => Number(isEvicted(b)) - Number(isEvicted(a)) || byAge(a, b)).slice(0, count),
  };
}

/** The taint is ignored if the node is ready or uses offline mode. */
export function isOutOfService(node: Node | undefined): boolean {
  const isReady = findCondition(node?.status?.conditions, "Ready")?.status === "True";
  return !isReady && !hasKeepPodsLabel(node) && (node?.spec?.taints ?? []).some(({ key }) => key === outOfServiceTaint);
}

const isEvicted = ({ status }: Pod): boolean => status?.phase === "Failed" && status.reason === "Evicted";

function byAge(a: Pod, b: Pod): number {
  const age = (pod: Pod) => parseTime(pod.metadata.creationTimestamp) ?? 0;
  return age(a) - age(b) || (a.metadata.name < b.metadata.name ? -1 : 1);
}
