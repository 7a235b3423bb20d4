/**
 * Decides whether to declare a node that is not ready lost, which evicts its pods. Pure.
 *
 * Missed heartbeats alone cannot distinguish a dead host from a slow one. A TCP probe of the kubelet port can, because
 * the kernel responds even when the agent is paused or starved:
 *
 * ```
 * probe      meaning                                             declared lost after
 * none       the host is down, or partitioned from all servers   the grace period
 * refused    the agent is down; its containers keep running      one minute
 * accepted   the agent is paused, overloaded, or partitioned     about five minutes
 *            from the leader only
 * ```
 */
import { findCondition, parseTime } from "#api/index.ts";
import { reconnectRoleOf } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { NodeProbeResult } from "../controller.ts";
import type { HeartbeatAge } from "./heartbeats.ts";
import { readinessTaint } from "./taints.ts";

/**
 * Time without heartbeats after which a node is declared lost even though its kernel responds. `accepted` is upstream's
 * 40 s plus 300 s.
 */
const silenceMsMax = { refused: 60_000, accepted: 340_000 } as const;
/** Grace period when the kubelet itself reports NotReady, for example while its runtime starts. */
const notReadyGraceMs = 60_000;
/** How long pods on an unresponsive node stay in Service endpoints if its kernel still responds. Matches upstream. */
const podsReadyMs = 40_000;
const settledMs = 60_000;

/** Time without heartbeats after which probe results no longer matter. */
export const probedHeartbeatAgeMsMax = silenceMsMax.accepted;

export interface KubeletProbe {
  /** Undefined until a server has tried to connect. */
  readonly answer: NodeProbeResult | undefined;
  /** Time since the last result other than `none`. */
  readonly unansweredForMs: number;
}

export interface UnresponsiveNode extends HeartbeatAge {
  /** Unset if the kubelet port is unknown. The decision is then based on heartbeats alone. */
  readonly probe?: KubeletProbe | undefined;
}

/** Reports whether the node should be presumed dead. */
export function isNodePresumedDead({ silentForMs, graceMs, probe }: UnresponsiveNode): boolean {
  if (silentForMs < graceMs) return false;
  if (probe === undefined || silentForMs >= silenceMsMax.accepted) return true;
  const { answer = "accepted", unansweredForMs } = probe;
  return answer === "none" ? unansweredForMs >= graceMs : silentForMs >= Math.max(graceMs, silenceMsMax[answer]);
}

/** Reports whether the node's pods should be marked as not ready. */
export function shouldMarkPodsNotReady(node: UnresponsiveNode): boolean {
  return isNodePresumedDead(node) || node.silentForMs >= Math.max(node.graceMs, podsReadyMs);
}

export interface NodeLossInput {
  /** The Node with its up-to-date conditions. */
  readonly node: Node;
  readonly silent: UnresponsiveNode;
  /** See cluster-disruption.ts. */
  readonly isDisrupted: boolean;
  readonly nowMs: number;
}

/** Reports whether the node is declared lost, which adds a NoExecute not-ready or unreachable taint. */
export function isNodeDeclaredLost({ node, silent, isDisrupted, nowMs }: NodeLossInput): boolean {
  const ready = findCondition(node.status?.conditions, "Ready")?.status;
  if (ready !== "False" && ready !== "Unknown") return false;
  if (isNodeFailoverComplete(node, nowMs)) return true;
  if (isDisrupted) return false;
  if (ready === "False") return (taintedForMs(node, "NoSchedule", nowMs) ?? 0) >= notReadyGraceMs;
  const { silentForMs, graceMs, hasHeartbeat, probe } = silent;
  const isKnown = silentForMs < graceMs ? hasHeartbeat : probe === undefined || probe.answer !== undefined;
  // A new leader has no measurements yet, so it keeps the previous leader's decision.
  return isKnown ? isNodePresumedDead(silent) : taintedForMs(node, "NoExecute", nowMs) !== undefined;
}

/**
 * Reports whether a cluster that was restored from a backup is still waiting for this worker to reconnect. The worker
 * may be rebooting after the same power outage that destroyed the server. It is therefore given the same long timeout
 * as a node that misses heartbeats but still responds to TCP probes.
 */
export function isAwaitingReconnect(node: Node, { silentForMs }: HeartbeatAge): boolean {
  return reconnectRoleOf(node) === "worker" && silentForMs < silenceMsMax.accepted;
}

/**
 * Reports whether the node was declared lost long enough ago that its pods have been evicted. It stays lost until it is
 * ready.
 */
export function isNodeFailoverComplete(node: Node, nowMs: number): boolean {
  return (taintedForMs(node, "NoExecute", nowMs) ?? 0) >= settledMs;
}

/** Returns the time since the not-ready or unreachable taint was added. */
function taintedForMs(node: Node, effect: "NoExecute" | "NoSchedule", nowMs: number): number | undefined {
  const key = readinessTaint(node);
  const taint = node.spec?.taints?.find((each) => each.key === key && each.effect === effect);
  return taint && nowMs - (parseTime(taint.timeAdded) ?? nowMs);
}
