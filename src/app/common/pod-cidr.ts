/** Obtains a node's pod CIDR. */
import type { Client } from "#api/client/index.ts";
import { requestPodCidr } from "#cluster/membership/index.ts";
import type { World } from "#lib/base/index.ts";
import type { ComponentLifecycle } from "../components/component.ts";
import { hasRealPods } from "../config/features.ts";
import { firstNodeCidr } from "../config/network/addresses.ts";
import type { NodeConfig } from "../config/node-config.ts";

/** Requests the node's pod CIDR from the cluster. A node without real pods may use any range. */
export async function findPodCidr(
  { world, config, client }: { readonly world: World; readonly config: NodeConfig; readonly client: Client },
  { waitsFor, signal }: ComponentLifecycle,
): Promise<string> {
  if (!hasRealPods(config)) return firstNodeCidr(config.podCidr);
  waitsFor(
    `the leader to assign this node a pod CIDR from ${config.podCidr}`,
    'Run "agent status" on a server. If all ranges are in use, delete a Node whose machine no longer exists: "agent delete node NAME".',
  );
  return requestPodCidr(world, client, config, signal);
}
