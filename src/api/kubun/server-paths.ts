/** The Node annotation that records how a node and the servers reach each other. */
import type { Node } from "../types/core.v1.ts";

/** A JSON list of `ServerPath`, written by each node from its own measurements. */
export const serverPathsAnnotation = "kubun.dev/server-paths";

/**
 * The last known network path between a node and one server. There is no entry for a server that the node has never
 * reached.
 */
export interface ServerPath {
  /** The server's node name. */
  readonly server: string;
  /** Address at which the node reaches the server's API. Behind NAT, it differs from the server's InternalIP. */
  readonly address: string;
  readonly port: number;
  /** The node's source address as the server sees it. Behind NAT, it differs from the node's InternalIP. */
  readonly observedAddress: string;
  /** Whether the server can connect to the node's kubelet directly. If not, it uses the node's reverse tunnel. */
  readonly direct: boolean;
  /** If `direct`, the address at which the server reaches the kubelet: the InternalIP or an external address. */
  readonly reachableAddress?: string;
  /** Whether the two machines can reach each other's peer port, which Raft members require. */
  readonly canPeer: boolean;
}

const serversMax = 100;

/** Returns the entries without validating them, so use them only for comparisons. `serverNetworkPathsOf` validates. */
export function uncheckedServerPathsOf({ metadata }: Pick<Node, "metadata">): readonly ServerPath[] {
  const text = metadata.annotations?.[serverPathsAnnotation];
  if (text === undefined) return [];
  try {
    return (JSON.parse(text) as readonly ServerPath[]).slice(0, serversMax).filter(Boolean);
  } catch {
    return [];
  }
}
