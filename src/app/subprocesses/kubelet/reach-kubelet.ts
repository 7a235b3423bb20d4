/**
 * Finds a route to another node's kubelet, for transferring images, volumes and backups. The agent knows the routes.
 */
import type { Informer } from "#api/client/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { DialRoute } from "#cluster/reverse-tunnel/index.ts";
import type { AgentIpcChannel } from "../agent-ipc-channel.ts";

type Kubelet = DialRoute & { readonly nodeName: string };

/** The returned function resolves the address to connect to right now, and rejects if the node is unreachable. */
export const kubeletAddressResolver =
  (agent: AgentIpcChannel, nodes: Informer<Node> | undefined) =>
  async <T extends Kubelet>(kubelet: T): Promise<T> => {
    const node = nodes?.get(kubelet.nodeName);
    return node === undefined ? kubelet : { ...kubelet, ...(await agent.call("reachKubelet", node)) };
  };
