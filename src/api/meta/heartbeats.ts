/** What kubelets, API servers and the node controller agree on about heartbeats (decision 0110). */

/** A node POSTs here, without a body. */
export const heartbeatPath = "/kubun/v1/heartbeat";

/** The cluster notices that a node is silent when this time has passed since its last heartbeat. */
export const heartbeatTtlMs = 2_000;

export const nodeLeaseNamespace = "kube-node-lease";

/**
 * The Lease of a node has this annotation if the node sends heartbeats beside it. The value says for how many seconds the node may
 * be silent, in the place of `leaseDurationSeconds`.
 */
export const graceSecondsAnnotation = "kubun.dev/heartbeat-grace-seconds";
