/** Decides what `agent join PEER` does on a data directory that already holds a node. */
import type { queryMembership } from "#cluster/membership/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import type { ServerAddress } from "#store/cluster/index.ts";
import { ConfigError } from "../config/config-error.ts";
import type { NodeFileCluster } from "../config/data-directory/node-file.ts";
import type { JoinConfig } from "../config/node-config.ts";

export type RejoinPlan =
  /** The node starts unchanged. `why` explains why the peer was ignored. */
  | { readonly type: "restart"; readonly why?: string }
  /** The worker keeps its keys and switches to these servers. */
  | { readonly type: "follow"; readonly clusterId: string; readonly servers: readonly ServerAddress[] }
  | { readonly type: "join" };

/**
 * The peer address and join token often remain on the command line long after a node has joined, so their presence does
 * not mean that the node should rejoin. A node gives up its current membership only if the peer says that the node is
 * not a member, and none of the node's own servers says that it is.
 */
export async function planRejoin(
  cluster: NodeFileCluster,
  { peer, token }: JoinConfig,
  ask: (question: JoinConfig) => ReturnType<typeof queryMembership>,
): Promise<RejoinPlan> {
  if (cluster.hasLeft) return { type: "join" };
  const answer = await ask({ peer, token }).catch((error: unknown) => errorMessage(error));
  if (typeof answer === "string") return { type: "restart", why: `it did not respond (${answer})` };
  if (answer.type === "member" && cluster.role === "server") return { type: "restart" };
  if (answer.type !== "member" || answer.clusterId !== cluster.clusterId) {
    const others = await Promise.all(cluster.servers.map((server) => ask({ peer: server }).catch(() => undefined)));
    if (others.some((other) => other?.type === "member" && other.clusterId === cluster.clusterId)) {
      return {
        type: "restart",
        why: `this node is a member of another cluster that is still running; to move it, run "agent leave" first`,
      };
    }
  }
  if (answer.type === "member") return { type: "follow", clusterId: answer.clusterId, servers: answer.servers };
  if (answer.type === "unknown" && !answer.isRelated && cluster.role === "server" && cluster.servers.length === 0) {
    throw existingClusterError();
  }
  if (token !== undefined) return { type: "join" };
  throw new ConfigError(
    `the cluster at ${peer.address} does not have this node as a member; to join it and keep the volumes, add --token-file ` +
      'with a token from "agent token create". To start as before, omit the peer',
  );
}

export const existingClusterError = (): ConfigError =>
  new ConfigError(
    'this machine has a cluster of its own; to discard it and join another, run "agent uninstall" first, or choose another --data-dir',
  );
