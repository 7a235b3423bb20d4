/** Decides which pods leave a node that shuts down, and how (docs/internals/nodes.md#shutdown). Pure. */
import {
  type PvcAffinityLookup,
  controllerOf,
  fenceTimeoutMsOf,
  isConditionTrue,
  isPinnedToNode,
  singleWriterVolumesOf,
  type VolumeLookup,
} from "#api/index.ts";
import { isSuspended, hasKeepPodsLabel } from "#api/kubun/index.ts";
import type { Node, Pod, PodTemplateSpec } from "#api/types/core.v1.ts";
import { isPodActive } from "../shared/pods.ts";

export interface ShutdownInput {
  readonly affinityOfClaim: PvcAffinityLookup;
  readonly storage: VolumeLookup;
  /** Returns the spec of the pod's Deployment, or else of its controller if that is a built-in kind. */
  readonly workloadOf: (pod: Pod) => WorkloadSpec | undefined;
}

export interface WorkloadSpec {
  readonly template?: PodTemplateSpec | undefined;
  readonly strategy?: { readonly type?: string | undefined } | undefined;
}

export const isPodBeingEvicted = (pod: Pod): boolean =>
  pod.metadata.deletionTimestamp !== undefined || isConditionTrue(pod.status?.conditions, "DisruptionTarget");

/** Reports whether a controller would replace the pod with one that the scheduler may put on another node. */
export function isPodReschedulable(pod: Pod, node: Node, { affinityOfClaim, workloadOf }: ShutdownInput): boolean {
  const owner = controllerOf(pod)?.kind;
  if (owner === undefined || owner === "Node" || !isPodActive(pod) || hasKeepPodsLabel(node)) return false;
  // The replacement of a pod that bypassed the scheduler would land on this node again.
  if (workloadOf(pod)?.template?.spec?.nodeName || !isConditionTrue(pod.status?.conditions, "PodScheduled"))
    return false;
  return !isPinnedToNode(pod, node, affinityOfClaim);
}

/** Reports whether the pod's replacement may start only after the pod has stopped. Unknown controllers are assumed to need that. */
export function mustStopBeforeReplacement(pod: Pod, { storage, workloadOf }: ShutdownInput): boolean {
  if (!pod.status?.startTime || isSuspended(pod)) return false;
  return (
    !["ReplicaSet", "ReplicationController"].includes(controllerOf(pod)!.kind) ||
    workloadOf(pod)?.strategy?.type === "Recreate" ||
    fenceTimeoutMsOf(pod) !== undefined ||
    singleWriterVolumesOf(pod, storage).length > 0
  );
}
