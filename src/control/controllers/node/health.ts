/** Computes the conditions of nodes that have missed their heartbeats. Pure. */
import { findCondition, formatTime } from "#api/index.ts";
import { isShutDown, shutdownReason } from "#api/kubun/index.ts";
import type { Node, NodeCondition } from "#api/types/core.v1.ts";

/** Conditions that the kubelet reports. They become Unknown when its heartbeats stop. */
const kubeletConditions = ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"];

export interface NodeHealthInput {
  readonly node: Node;
  readonly silentForMs: number;
  readonly graceMs: number;
  readonly nowMs: number;
}

export interface NodeHealthPlan {
  /** Undefined if the conditions are unchanged. */
  readonly conditions: NodeCondition[] | undefined;
  /** Time until the next heartbeat is late, or until the grace period ends. */
  readonly checkAfterMs: number | undefined;
}

/**
 * Time after which a heartbeat is late. Probing starts then, so that a result is available when the grace period ends.
 */
export const lateHeartbeatThresholdMs = (graceMs: number): number => graceMs / 2;

export function planNodeHealth({ node, silentForMs, graceMs, nowMs }: NodeHealthInput): NodeHealthPlan {
  if (silentForMs < graceMs) {
    const untilMs = silentForMs < lateHeartbeatThresholdMs(graceMs) ? lateHeartbeatThresholdMs(graceMs) : graceMs;
    return { conditions: undefined, checkAfterMs: untilMs - silentForMs };
  }
  const present = node.status?.conditions ?? [];
  const at = formatTime(nowMs);
  const unknown = kubeletConditions
    .filter((type) => findCondition(present, type)?.status !== "Unknown")
    .map((type): NodeCondition => {
      const known = findCondition(present, type);
      return {
        type,
        status: "Unknown",
        reason: known ? "NodeStatusUnknown" : "NodeStatusNeverUpdated",
        message: known ? "Kubelet stopped posting node status." : "Kubelet never posted node status.",
        ...(isShutDown(node) && { reason: shutdownReason, message: "The node has shut down." }),
        lastHeartbeatTime: known?.lastHeartbeatTime ?? node.metadata.creationTimestamp,
        lastTransitionTime: at,
      };
    });
  if (unknown.length === 0) return { conditions: undefined, checkAfterMs: undefined };
  const types = new Set(unknown.map((each) => each.type));
  return { conditions: [...present.filter((each) => !types.has(each.type)), ...unknown], checkAfterMs: undefined };
}

/**
 * Returns a value that changes with every status update from the kubelet. A status update counts as a heartbeat, just
 * like a Lease renewal.
 */
export function statusHeartbeat({ metadata, status }: Node): string {
  const at = findCondition(status?.conditions, "Ready")?.lastHeartbeatTime ?? "";
  // `planNodeHealth` writes this time for a kubelet that has never sent a heartbeat.
  return at === metadata.creationTimestamp ? "" : at;
}
