/**
 * How a kubelet and the controllers tell each other about a graceful node shutdown (docs/internals/nodes.md#shutdown).
 */
import { findCondition } from "../meta/conditions.ts";
import type { Node, Pod } from "../types/core.v1.ts";

/** The message of the `Ready` condition while the kubelet stops its pods. Matches upstream. */
export const shuttingDownMessage = "node is shutting down";

/**
 * The reason of three things: the `Ready` condition of a node that went silent after it announced a shutdown, the
 * `DisruptionTarget` condition of a pod that moves to another node, and the exit of a container that was interrupted.
 */
export const shutdownReason = "NodeShutdown";

/** The `status.reason` of a pod that a shutdown has ended for good. Matches upstream. */
export const terminatedReason = "Terminated";

/** A node that stays off for longer than this is no longer assumed to be rebooting. */
export const rebootMsMax = 10 * 60_000;

/** Reports whether the node has announced a shutdown, and has not started since. */
export function isShutDown({ status }: Node): boolean {
  const ready = findCondition(status?.conditions, "Ready");
  return ready?.message === shuttingDownMessage || ready?.reason === shutdownReason;
}

/** Reports whether the kubelet has confirmed that a shutdown stopped the pod's containers and its sandbox. */
export function isSuspended({ status }: Pod): boolean {
  const containers = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  return (
    findCondition(status?.conditions, "PodReadyToStartContainers")?.status === "False" &&
    containers.some(({ state }) => state?.terminated?.reason === shutdownReason)
  );
}
