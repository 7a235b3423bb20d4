/** Runs the server's controllers. Each restarts independently. */
import type { LoadBalancerOptions } from "#control/controllers/index.ts";
import { planReplacementPodNodes, takeSnapshot } from "#control/scheduler/index.ts";
import { watchClockJumps } from "#lib/base/index.ts";
import { podNetworkPorts } from "#node/network/index.ts";
import { LiveNodes, NodeProber } from "#store/cluster/index.ts";
import { nodeConnections } from "../common/node-connections.host.ts";
import { nodeIdentity } from "../common/node.ts";
import {
  defineComponent,
  type ComponentEnvironment,
  startedComponent,
  type DependencyValues,
} from "../components/component.ts";
import { ownRunner } from "../components/runner.ts";
import { usesExternalServiceProxy } from "../config/features.ts";
import { clusterPorts } from "../config/network/cluster-ports.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { apiServer } from "../server/api/api-server.ts";
import { controllerUser, systemUser } from "../server/api/identities.ts";
import { certificates } from "../server/certificates/certificates.host.ts";
import { componentMetrics } from "../server/metrics/component-metrics.ts";
import { store } from "../server/store/store.ts";
import { credentialRegistry } from "../server/users/credential-registry.host.ts";
import { leaderKey, onSettled } from "./term.ts";
import { hostExtensions, serverComposition } from "../server/composition.ts";
import { controllerHostOptions } from "./controllers.host.ts";

const needs = {
  runner: ownRunner,
  identity: nodeIdentity,
  composition: serverComposition,
  extensions: hostExtensions,
  store,
  certificates,
  apiServer,
  leaderKey,
  onSettled,
  metrics: componentMetrics,
  nodes: nodeConnections,
  users: credentialRegistry,
};

export const controllers = defineComponent({
  name: "controllers",
  runsIn: "leader",
  needs: { ...needs, controllerHostOptions },
  onError: "restart",
  start(context, { restart }) {
    const { world, config, runner, store, certificates, apiServer, leaderKey, onSettled, metrics, nodes } = context;
    const prober = new NodeProber({
      world,
      storage: store.storage,
      name: config.nodeName,
      connect: nodes.probe,
      leaderKey,
    });
    const { identity, composition } = context;
    const apiAddress = identity.cluster.apiAddress?.address;
    const liveNodes = new LiveNodes(world, store.storage);
    const running = composition.controllers.start({
      world,
      keepRunning: runner.keepRunning,
      metrics: metrics.controllers.queues,
      names: config.disabled.has("controllers") ? composition.controllers.alwaysOn : undefined,
      clientFor: (name) =>
        apiServer.clientFor({
          user: controllerUser(name),
          userAgent: "kube-controller-manager",
          leaderKey,
          metrics: metrics.controllers.requests,
        }),
      options: {
        ...context.controllerHostOptions(context, () => schedulerSnapshot(context)),
        clusterCidr: config.podCidr,
        ...(config.disabled.has("dns") ? {} : { dnsAddress: config.dnsAddress }),
        ...(config.disabled.has("load-balancer")
          ? {}
          : { loadBalancer: { ...loadBalancerOptions(config), apiAddress } }),
        ...composition.controllerOptions(config),
        // Do not report disabled components with `--api-only`. In that mode nothing acts on any object, and users
        // expect that.
        ...(config.isApiOnly ? {} : { disabledParts: config.disabled }),
        volumeSnapshots: !config.disabled.has("volume-snapshots"),
        liveNodes,
        placeReplacements: async (pods) => planReplacementPodNodes(pods, await schedulerSnapshot(context)),
        probeNodes: (targets, onAnswer) => prober.probe(targets, onAnswer),
      },
    });
    void running.settled().then(onSettled);
    const stack = new AsyncDisposableStack();
    stack.defer(() => liveNodes.stop());
    stack.defer(() => running.stop());
    // Restart on these changes: controllers copy the CAs into objects, and their deadlines use wall time.
    stack.defer(certificates.follow(["ca", "kubeletCa", "tokenKeys"], restart));
    stack.defer(watchClockJumps(world.clock, restart));
    stack.defer(identity.followServers(() => identity.cluster.apiAddress?.address === apiAddress || restart()));
    return startedComponent(running, stack);
  },
  health(running) {
    const detail = running.problem();
    return detail === undefined ? undefined : { code: "ComponentUnhealthy", detail };
  },
});

function schedulerSnapshot({ world, apiServer, leaderKey }: ComponentEnvironment & DependencyValues<typeof needs>) {
  const client = apiServer.clientFor({ user: systemUser("system:kube-scheduler"), userAgent: "agent", leaderKey });
  return takeSnapshot({ client, world });
}

function loadBalancerOptions(config: NodeConfig): LoadBalancerOptions {
  return {
    cluster: clusterPorts(config),
    tunnels: podNetworkPorts,
    nodePorts: config.nodePorts,
    // A CNI plugin such as Cilium can take over Services even while kubun's proxy runs.
    hasForeignProxy: config.podNetwork === "cni" || usesExternalServiceProxy(config),
    networks: new Map([
      ["the addresses of pods", config.podCidr],
      ["the addresses of Services", config.serviceCidr],
    ]),
  };
}
