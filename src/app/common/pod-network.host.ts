/** Sets up the pod network on this machine by calling the kubelet subprocess. */
import { defineHostFunction } from "../components/on-host.ts";
import type { NodeIdentity } from "../config/data-directory/node-identity.ts";
import { hasKubelet } from "../config/features.ts";
import { chooseAddresses } from "../config/network/addresses.ts";
import type { NodeConfig } from "../config/node-config.ts";
import type { PodNetwork } from "./node.ts";
import type { Subprocesses } from "./subprocesses.host.ts";

/**
 * Returns the node's pod CIDR and addresses. If the machine has no usable address, the node uses its addresses in the
 * pod network.
 */
export const preparePodNetwork = defineHostFunction(
  async (podCidr: string, { config, identity, subprocesses }: Node): Promise<PodNetwork> => {
    const gateways = hasKubelet(config) ? await subprocesses.open("kubelet").call("prepare", podCidr) : undefined;
    if (gateways !== undefined) identity.setPodCidr(podCidr);
    return { podCidr, addresses: chooseAddresses(config, gateways) };
  },
);

interface Node {
  readonly config: NodeConfig;
  readonly identity: NodeIdentity;
  readonly subprocesses: Subprocesses;
}
