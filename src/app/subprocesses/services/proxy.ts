/** Runs the Service proxy, its outlier detection, and the announcer for load balancer addresses. */
import { createInformerSet, type InformerSet, RequestMetrics, resourceReferences } from "#api/client/index.ts";
import { serviceTraffic } from "#api/index.ts";
import { firewalledPortsOf } from "#api/kubun/index.ts";
import { cidrsOf, untilAborted } from "#lib/base/index.ts";
import { startAnnouncer } from "#node/announcer/index.ts";
import { isOffLink, neighborDeviceFor, openNeighborDevice } from "#node/announcer/io.ts";
import { podNetworkPorts } from "#node/network/index.ts";
import { listenersOf, PublishedPortFilter, readHostPorts } from "#node/network/io.ts";
import { withCache } from "#node/offline-mode/index.ts";
import { ConnectionMeter, createProxy, type ProxyOptions, TrafficReporter } from "#node/proxy/index.ts";
import {
  createDataplanes,
  HealthCheckPorts,
  NftPacketCounters,
  probeNftables,
  raiseConntrackSettings,
} from "#node/proxy/io.ts";
import { defineComponent, defineComponentSlot, startedComponent } from "../../components/component.ts";
import { filtersPublishedPorts, hasBuiltInNetwork, usesExternalServiceProxy } from "../../config/features.ts";
import { clusterPorts } from "../../config/network/cluster-ports.ts";
import { agentIpcChannel } from "../agent-ipc-channel.ts";
import { type ApiAccess, connectToApi } from "../api-access.host.ts";
import { offlineCache } from "../offline-cache.ts";
import { startOutlierDetector } from "./outliers.ts";
import type { NodeConfig } from "../../config/node-config.ts";

export const proxyAccess = defineComponentSlot<ApiAccess>("proxy-access");

const neighborDevices = { deviceFor: neighborDeviceFor, isOffLink, openDevice: openNeighborDevice };

/** The proxy and DNS share one Node watch, which is busy because every node updates its Node regularly. */
export const sharedNodes = defineComponent({
  name: "services-node-informer",
  runsIn: "services",
  needs: { cache: offlineCache, api: proxyAccess },
  start({ world, cache, api }) {
    const informers = createInformerSet({ client: withCache(connectToApi(api, "kube-proxy"), cache), world });
    return startedComponent(informers.informer(resourceReferences.nodes), () => informers.stop());
  },
});

/** Returns the ports that the Service proxy must leave to the node's HTTP proxy. */
export type HttpProxyPorts = (config: NodeConfig, informers: InformerSet) => ProxyOptions["httpProxy"];

export const httpProxyPorts = defineComponentSlot<HttpProxyPorts>("http-proxy-ports");

export const serviceProxy = defineComponent({
  name: "proxy",
  runsIn: "services",
  isEnabled: ({ disabled }) => !disabled.has("proxy"),
  needs: {
    cache: offlineCache,
    api: proxyAccess,
    nodes: sharedNodes,
    agent: agentIpcChannel,
    portsOfHttpProxy: httpProxyPorts,
  },
  onError: "restart",
  async start({ world, config, paths, print, cache, api, nodes, agent, portsOfHttpProxy }, { signal }) {
    const { nodeName } = config;
    const dataplanes = await createDataplanes({
      world,
      mode: config.proxyMode,
      clusterCidr: config.podCidr,
      serviceCidr: config.serviceCidr,
    });
    const mode = dataplanes[0]!.name;

    await using stack = new AsyncDisposableStack();
    const requests = new RequestMetrics(world.clock);
    const client = withCache(connectToApi(api, "kube-proxy", requests), cache);
    const informers = createInformerSet({ client, world });
    stack.defer(() => informers.stop());
    const services = informers.informer(resourceReferences.services);
    const reporter = new TrafficReporter({ world, client, name: `${nodeName}/proxy` });
    stack.defer(() => reporter.stop());
    const meters = new Map(
      dataplanes.map(({ family }) => [family, new ConnectionMeter(world, new NftPacketCounters(family), reporter)]),
    );
    for (const meter of meters.values()) stack.defer(() => meter.stop());

    // The host's firewall sees the ports of the userspace proxy. Without nf_tables, the kubelet reports the problem.
    const filters = (filtersPublishedPorts(config) && mode !== "userspace" ? cidrsOf(config.podCidr) : [])
      .filter(({ family }) => mode === "nftables" || probeNftables(family) === undefined)
      .map((cidr) => new PublishedPortFilter(cidr));
    const proxy = createProxy({
      world,
      services,
      endpointSlices: informers.informer(resourceReferences.endpointSlices),
      nodeName,
      dataplanes,
      // In userspace mode, the proxy binds the ports itself and notices conflicts that way.
      // The controller also withholds host ports in the Service's status, but a tenant can make that write fail.
      listenersOf:
        mode === "userspace"
          ? undefined
          : (protocol) => [...listenersOf(protocol), ...readHostPorts(paths.network, protocol)],
      // If this node's DNS is disabled, the address may belong to the Service of another DNS server.
      servedAddresses: config.disabled.has("dns") ? [] : [config.dnsAddress],
      // The kubelet's process, which applies the host's firewall to these ports, may start later.
      beforeReplace() {
        const ports = [...services.list()].flatMap(firewalledPortsOf);
        for (const filter of filters) filter.closeUntilApplied("proxy", ports);
      },
      healthChecks: new HealthCheckPorts(world.log),
      reserved: { nodes, ports: clusterPorts(config), tunnelPorts: podNetworkPorts },
      httpProxy: portsOfHttpProxy(config, informers),
      measured: { traffic: informers.informer(serviceTraffic), meters },
    });
    proxy.start();
    stack.defer(() => proxy.stop());
    await untilAborted(proxy.synced, signal);
    if (mode !== "userspace") raiseConntrackSettings(paths.network, world.log);

    const eject = (names: ReadonlySet<string>): void => {
      proxy.setEjectedNodes(names);
      // The call fails only if the agent has exited, and the HTTP proxy then forgets all ejections.
      agent.call("reportEjectedNodes", [...names]).catch(() => undefined);
    };
    const outliers = stack.use(
      hasBuiltInNetwork(config) ? startOutlierDetector({ world, config }, nodes, eject) : undefined,
    );

    // Announce only after the rules are in place, because clients connect as soon as they learn an address.
    const announcer = startAnnouncer({ world, services, nodes, client, nodeName, ...neighborDevices });
    stack.defer(() => announcer.stop());
    print("services", mode);
    const formatMetrics = () => proxy.metrics.format() + requests.format();
    return startedComponent({ proxy, outliers, announcer, mode, formatMetrics }, stack.move());
  },
  health: ({ proxy, outliers, announcer }) => [...proxy.problems, ...(outliers?.problems ?? []), ...announcer.problems],
});

/** Announces the addresses of AddressPools for another product's Service proxy. */
export const loneAnnouncer = defineComponent({
  name: "announcer",
  runsIn: "services",
  isEnabled: usesExternalServiceProxy,
  needs: { cache: offlineCache, api: proxyAccess, nodes: sharedNodes },
  onError: "restart",
  start({ world, config: { nodeName }, cache, api, nodes }) {
    const client = withCache(connectToApi(api, "kube-proxy"), cache);
    const informers = createInformerSet({ client, world });
    const services = informers.informer(resourceReferences.services);
    const announcer = startAnnouncer({ world, services, nodes, client, nodeName, ...neighborDevices });
    return startedComponent(announcer, () => {
      announcer.stop();
      informers.stop();
    });
  },
  health: ({ problems }) => problems,
});
