/** Sets up a server's pod network early if its pod CIDR is already known. */
import { nodeIdentity, type PodNetwork } from "../../common/node.ts";
import { preparePodNetwork } from "../../common/pod-network.host.ts";
import { subprocesses } from "../../common/subprocesses.host.ts";
import {
  defineComponent,
  completedOneShot,
  type StartedComponent,
  startedComponent,
} from "../../components/component.ts";
import type { NodeFileCluster } from "../../config/data-directory/node-file.ts";
import { firstNodeCidr } from "../../config/network/addresses.ts";

/**
 * A cluster's first node always has the first CIDR, and a restarting node has its CIDR in `node.json`. For other
 * servers, the value is undefined.
 */
export const earlyPodNetwork = defineComponent({
  name: "early-pod-network",
  runsIn: "agent",
  needs: { identity: nodeIdentity, subprocesses, preparePodNetwork },
  async start({
    config,
    identity,
    subprocesses,
    preparePodNetwork,
  }): Promise<StartedComponent<PodNetwork | undefined>> {
    const podCidr = identity.podCidr ?? (isFirstNode(identity.cluster) ? firstNodeCidr(config.podCidr) : undefined);
    if (podCidr === undefined) return completedOneShot;
    return startedComponent(await preparePodNetwork(podCidr, { config, identity, subprocesses }));
  },
});

/** In a restored cluster, the node that created it does not count as the first node. */
export const isFirstNode = ({ clusterInit, isRestored }: NodeFileCluster): boolean =>
  clusterInit && isRestored !== true;
