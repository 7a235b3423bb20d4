/** Evicts a preempted pod and records the reason in its DisruptionTarget condition. */
import { resourceReferences, type Client } from "#api/client/index.ts";
import { findCondition, formatTime, isReason, setCondition } from "#api/index.ts";
import type { Pod, PodCondition } from "#api/types/core.v1.ts";

const { pods } = resourceReferences;

/** Returns the victim as the API will show it after `evict`. */
export function asEvictedPod(
  victim: Pod,
  { scheduler, nowMs }: { readonly scheduler: string; readonly nowMs: number },
): Pod {
  const condition: PodCondition = {
    type: "DisruptionTarget",
    status: "True",
    reason: "PreemptionByScheduler",
    message: `${scheduler}: preempting to accommodate a higher priority pod`,
  };
  const now = formatTime(nowMs);
  const conditions = setCondition(victim.status?.conditions, condition, now);
  return {
    ...victim,
    metadata: { ...victim.metadata, deletionTimestamp: victim.metadata.deletionTimestamp ?? now },
    status: { ...victim.status, conditions },
  };
}

/** `pod` comes from `asEvictedPod`. Resolves when the pod is terminating or gone. */
export async function evict(client: Client, pod: Pod): Promise<void> {
  const { name, namespace, uid } = pod.metadata;
  const target = { name, namespace };
  const condition = findCondition(pod.status?.conditions, "DisruptionTarget");
  const patch = { metadata: { uid }, status: { conditions: [condition] } };
  try {
    await client.patch(pods, target, patch, { type: "strategic", subresource: "status" });
    await client.delete(pods, target, { preconditions: { uid } });
  } catch (error) {
    // A conflict means that a different pod now has this name.
    if (!isReason(error, "NotFound", "Conflict")) throw error;
  }
}
