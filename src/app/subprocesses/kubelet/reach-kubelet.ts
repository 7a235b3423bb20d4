/** Images, volumes and backups come from the kubelets of other nodes. The agent knows the ways to them. */
import type { Informer } from "#api/client/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { Route } from "#cluster/reverse-tunnel/index.ts";
import type { AgentLink } from "../agent-link.ts";

type Kubelet = Route & { readonly nodeName: string };

/** The result resolves with where to connect to now, and rejects if no way leads to the node. */
export const kubeletReacher =
  (agent: AgentLink, nodes: Informer<Node> | undefined) =>
  async <T extends Kubelet>(kubelet: T): Promise<T> => {
    const node = nodes?.get(kubelet.nodeName);
    return node === undefined ? kubelet : { ...kubelet, ...(await agent.call("reachKubelet", node)) };
  };
