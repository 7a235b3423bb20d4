/**
 * The heartbeat protocol shared by kubelets, API servers and the node controller (docs/internals/nodes.md#heartbeats).
 */

/**
 * Nodes POST here with an empty body. The query parameters distinguish a machine from its clones:
 * - `instance` and `address` identify the machine and its current boot.
 * - `onlyServer` lets a cluster's only server immediately replace its instance from before a reboot.
 * - `refused` marks a request from a rejected clone, sent only so that the clone keeps being reported.
 */
export const heartbeatPath = "/kubun/v1/heartbeat";

/** Heartbeat response body. The common case, `taken` without a clone, is sent as an empty 204 instead. */
export type NodeHeartbeatResponse =
  { readonly type: "taken"; readonly cloneAddress?: string } | { readonly type: "contested" | "refused" };

/** A node is considered unresponsive this long after its last heartbeat. */
export const heartbeatTtlMs = 2_000;

export const nodeLeaseNamespace = "kube-node-lease";

/**
 * Set on a node's Lease if the node also sends heartbeats. The value is the number of seconds that the node may be
 * unresponsive, and overrides `leaseDurationSeconds`.
 */
export const graceSecondsAnnotation = "kubun.dev/heartbeat-grace-seconds";
