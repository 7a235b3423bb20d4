import { nodeClient, nodeIdentity, podNetwork } from "../common/node.ts";
import { preparePodNetwork } from "../common/pod-network.host.ts";
import { findPodCidr } from "../common/pod-cidr.ts";
import { subprocesses } from "../common/subprocesses.host.ts";
import { defineComponent, startedComponent } from "../components/component.ts";

export const workerPodNetwork = defineComponent({
  name: "pod-cidr",
  runsIn: "agent",
  needs: { identity: nodeIdentity, subprocesses, client: nodeClient, preparePodNetwork },
  provides: podNetwork,
  async start({ world, config, identity, subprocesses, client, preparePodNetwork }, lifecycle) {
    const podCidr = identity.podCidr ?? (await findPodCidr({ world, config, client }, lifecycle));
    return startedComponent(await preparePodNetwork(podCidr, { config, identity, subprocesses }));
  },
});
