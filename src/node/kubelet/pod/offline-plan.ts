/**
 * Decides which pods the kubelet runs from its offline cache (docs/internals/nodes.md#which-pods-start-offline). Pure.
 */
import { controllerOf, type Draft, fenceTimeoutMsOf, isLocalVolume, isPinnedToNode } from "#api/index.ts";
import { keepPodsLabel, hasKeepPodsLabel } from "#api/kubun/index.ts";
import type { Node, PersistentVolume, Pod } from "#api/types/core.v1.ts";

export interface OfflinePodInput {
  readonly pod: Pod;
  readonly node: Draft<Node>;
  /** The pod's volumes by claim name. Undefined if the volume is not cached. */
  readonly volumes: ReadonlyMap<string, PersistentVolume | undefined>;
  /** The pod was deleted or has finished, possibly after the cache was written. */
  readonly hasEnded: boolean;
  /** The pod's sandbox survived the previous kubelet. */
  readonly isRunning: boolean;
}

/**
 * Returns why the pod must be left untouched until the servers are reachable, or undefined if the kubelet may start a
 * PodWorker for it.
 */
export function offlineHoldReason({ pod, node, volumes, hasEnded, isRunning }: OfflinePodInput): string | undefined {
  if (isRunning && pod.metadata.deletionTimestamp) return undefined;
  if (hasEnded) return "it has ended";
  if (!pod.status?.startTime || !pod.status.podIP) return "it had not started here";
  if (isRunning) return undefined;
  if (fenceTimeoutMsOf(pod) !== undefined) return "its fence has ended";
  const isExclusive = exclusiveOwners.has(controllerOf(pod)?.kind) || [...volumes.values()].some(hasOneWriter);
  if (!isExclusive || hasKeepPodsLabel(node)) return undefined;
  if (isPinnedToNode(pod, node, (_, claim) => volumes.get(claim)?.spec?.nodeAffinity?.required)) return undefined;
  return `it must not run twice, and the node lacks the label ${keepPodsLabel}=true`;
}

const exclusiveOwners: ReadonlySet<string | undefined> = new Set(["StatefulSet", "Job"]);

/** Local volumes are exempt, because no other node can mount them. */
const hasOneWriter = (volume: PersistentVolume | undefined): boolean =>
  volume === undefined || (!isLocalVolume(volume) && !volume.spec?.accessModes?.includes("ReadWriteMany"));
