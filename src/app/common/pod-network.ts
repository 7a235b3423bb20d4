/** Prepares a machine for pods, in the subprocess of the kubelet. */
import type { Client } from "#api/client/index.ts";
import { requestPodCidr } from "#cluster/membership/index.ts";
import type { World } from "#lib/base/index.ts";
import { chooseAddresses, firstNodeCidr } from "../config/addresses.ts";
import { hasKubelet, hasRealPods } from "../config/features.ts";
import type { NodeConfig } from "../config/node-config.ts";
import type { NodeIdentity } from "../config/node-identity.ts";
import type { PodNetwork } from "./node.ts";
import type { Subprocesses } from "./subprocesses.ts";

/** Resolves with the node's addresses. Without an address of the machine, they are those in the pod network. */
export async function preparePodNetwork(
  podCidr: string,
  of: { readonly config: NodeConfig; readonly identity: NodeIdentity; readonly subprocesses: Subprocesses },
): Promise<PodNetwork> {
  const { config, identity, subprocesses } = of;
  const gateways = hasKubelet(config) ? await subprocesses.open("kubelet").call("prepare", podCidr) : undefined;
  if (gateways !== undefined) identity.setPodCidr(podCidr);
  return { podCidr, addresses: chooseAddresses(config, gateways) };
}

/** Asks the cluster for the node's range of pod addresses. A node without real pods may use any range. */
export async function findPodCidr(world: World, config: NodeConfig, client: Client): Promise<string> {
  return hasRealPods(config) ? requestPodCidr(world, client, config) : firstNodeCidr(config.podCidr);
}
