/** The components that connect this node's pods to pods on other nodes. The simulated runtime needs none of them. */
import {
  createEventRecorder,
  createInformer,
  createInformerSet,
  type Informer,
  resourceReferences,
} from "#api/client/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { cidrsOf } from "#lib/base/index.ts";
import { Mesh } from "#node/network/io.ts";
import { withCache } from "#node/offline-mode/index.ts";
import { NetworkPolicies } from "#node/policy/index.ts";
import { NftPolicyTable } from "#node/policy/io.ts";
import {
  defineComponent,
  completedOneShot,
  type StartedComponent,
  startedComponent,
} from "../../components/component.ts";
import { hasBuiltInNetwork } from "../../config/features.ts";
import { clusterIpFamilies } from "../../config/network/addresses.ts";
import { connectToApi } from "../api-access.host.ts";
import { offlineCache } from "../offline-cache.ts";
import { PeerRoutes } from "./peer-routes.ts";
import { containerRuntime } from "./runtime.ts";
import { kubeletSetup } from "./setup.ts";

/** The value is undefined with the simulated runtime. */
export const allNodes = defineComponent({
  name: "node-informer",
  runsIn: "kubelet",
  needs: { cache: offlineCache, setup: kubeletSetup },
  start({ world, config, cache, setup }): StartedComponent<Informer<Node> | undefined> {
    if (config.runtime === "simulated") return completedOneShot;
    const informers = createInformerSet({
      client: withCache(connectToApi(setup.api.proxy, "kube-proxy"), cache),
      world,
    });
    return startedComponent(informers.informer(resourceReferences.nodes), () => informers.stop());
  },
});

/** Holds only the metadata of namespaces. */
export const allNamespaces = defineComponent({
  name: "namespace-informer",
  runsIn: "kubelet",
  needs: { cache: offlineCache, setup: kubeletSetup },
  start({ world, cache, setup }) {
    const client = withCache(connectToApi(setup.api.proxy, "kubelet"), cache);
    const namespaces = createInformer({ world, client, resource: resourceReferences.namespaces, metadataOnly: true });
    namespaces.start();
    return startedComponent(namespaces, () => namespaces.stop());
  },
});

export const peerRoutes = defineComponent({
  name: "peer-routes",
  runsIn: "kubelet",
  isEnabled: hasBuiltInNetwork,
  needs: { setup: kubeletSetup, cache: offlineCache, runtime: containerRuntime, nodes: allNodes },
  start({ world, config, paths, setup, cache, runtime, nodes }) {
    const { nodeName, serviceCidr, podNetwork } = config;
    const mode = podNetwork as Exclude<typeof podNetwork, "cni">;
    const network = runtime.network!;
    const mesh = {
      world,
      network,
      directory: paths.network,
      nodeName,
      address: setup.addresses.node,
      serviceCidr,
      mode,
    };
    const routes = new PeerRoutes({
      world,
      client: connectToApi(setup.api.kubelet, "pod-network"),
      nodes: nodes!,
      nodeName,
      clusterCidrs: cidrsOf(config.podCidr),
      createMesh: (onChange) => new Mesh({ ...mesh, onChange }),
      isOffline: () => cache.isOffline,
      removeRoutes: () => network.setPeers([]),
    });
    return startedComponent(routes, () => routes.stop());
  },
  health: (routes) => routes.problems,
});

/** Runs in the process that starts pods, so that no pod can start while nothing maintains the rules. */
export const networkPolicies = defineComponent({
  name: "network-policies",
  runsIn: "kubelet",
  isEnabled: hasBuiltInNetwork,
  needs: { cache: offlineCache, setup: kubeletSetup, nodes: allNodes },
  onError: "restart",
  start({ world, config, cache, setup, nodes }) {
    const { nodeName } = config;
    const client = withCache(connectToApi(setup.api.proxy, "network-policies"), cache);
    const events = createEventRecorder({ world, client, component: "network-policies", host: nodeName });
    const dnsAddress = config.disabled.has("dns") ? undefined : config.dnsAddress;
    const tables = clusterIpFamilies(config).map((family) => new NftPolicyTable({ family, dnsAddress }));
    const policies = new NetworkPolicies({ world, client, nodeName, nodes: nodes!, tables, events });
    policies.start();
    return startedComponent(policies, () => {
      policies.stop();
      events.stop();
    });
  },
  health: (policies) => policies.problem,
});
