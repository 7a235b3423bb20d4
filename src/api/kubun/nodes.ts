/** Labels and annotations that change how the cluster treats a Node. */
import type { Draft } from "#api/meta/object.ts";
import type { Node } from "../types/core.v1.ts";

/** Set after a cluster restore on Nodes that have not reconnected yet. */
export const awaitingReconnectAnnotation = "kubun.dev/awaiting-reconnect";

/**
 * A `worker` reconnects on its own. A former `server` must rejoin, as must most `other` nodes. `taken` is a worker that
 * still belongs to the original cluster, which is still running.
 */
export type ReconnectRole = "worker" | "server" | "other" | "taken";

export const reconnectRoleOf = ({ metadata }: Node): ReconnectRole | undefined =>
  metadata.annotations?.[awaitingReconnectAnnotation] as ReconnectRole | undefined;

/** If this label is `true`, the node's pods are not evicted while it is unreachable or not ready. */
export const keepPodsLabel = "kubun.dev/keep-pods";

export const hasKeepPodsLabel = (node: Draft<Node> | undefined): boolean =>
  node?.metadata.labels?.[keepPodsLabel] === "true";

/** Marks a cordon that the node has set itself, to leave the cluster. Uncordoning the node removes it. */
export const selfCordonedAnnotation = "kubun.dev/self-cordoned";
