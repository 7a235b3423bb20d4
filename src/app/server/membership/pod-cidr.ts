/** Requests a pod CIDR from the cluster if this server does not know its own yet. */
import { LeaderTaskRunner } from "#store/cluster/index.ts";
import { nodeClient, nodeIdentity, podNetwork } from "../../common/node.ts";
import { preparePodNetwork } from "../../common/pod-network.host.ts";
import { findPodCidr } from "../../common/pod-cidr.ts";
import { subprocesses } from "../../common/subprocesses.host.ts";
import { defineComponent, type ComponentEnvironment, startedComponent } from "../../components/component.ts";
import { hasRealPods } from "../../config/features.ts";
import { apiServer, type LocalApiServer } from "../api/api-server.ts";
import { controllerUser } from "../api/identities.ts";
import { store } from "../store/store.ts";
import type { NodeStore } from "../store/node-store.ts";
import { earlyPodNetwork } from "./pod-network.ts";
import { serverComposition, type ServerComposition } from "../composition.ts";

export const serverPodNetwork = defineComponent({
  name: "pod-cidr",
  runsIn: "agent",
  needs: {
    early: earlyPodNetwork,
    identity: nodeIdentity,
    subprocesses,
    client: nodeClient,
    store,
    apiServer,
    composition: serverComposition,
    preparePodNetwork,
  },
  provides: podNetwork,
  async start(
    { world, config, early, identity, subprocesses, client, store, apiServer, composition, preparePodNetwork },
    lifecycle,
  ) {
    if (early !== undefined) return startedComponent(early);
    await using _allocator = hasRealPods(config)
      ? allocateWhileLeading({ world, config, store, apiServer, composition })
      : undefined;
    const podCidr = await findPodCidr({ world, config, client }, lifecycle);
    return startedComponent(await preparePodNetwork(podCidr, { config, identity, subprocesses }));
  },
});

/**
 * Breaks a deadlock: only the leader allocates pod CIDRs, but the leader's components need the pod network, which needs
 * a pod CIDR. This server may win the election before it has a CIDR, for example after a restore under a new node name.
 * In that case it runs only the CIDR allocator until it has received its own CIDR.
 */
function allocateWhileLeading({ world, config, store, apiServer, composition }: AllocatorOptions): AsyncDisposable {
  const terms = new LeaderTaskRunner({
    world,
    async start(leaderKey) {
      return composition.controllers.start({
        world,
        names: ["node-ipam-controller"],
        clientFor: (name) =>
          apiServer.clientFor({ user: controllerUser(name), userAgent: "kube-controller-manager", leaderKey }),
        options: { rootCa: "", clusterCidr: config.podCidr },
      });
    },
  });
  const election = store.elect(terms);
  return {
    async [Symbol.asyncDispose]() {
      await terms.close();
      await election.close();
    },
  };
}

interface AllocatorOptions extends Pick<ComponentEnvironment, "world" | "config"> {
  readonly composition: ServerComposition;
  readonly store: NodeStore;
  readonly apiServer: LocalApiServer;
}
