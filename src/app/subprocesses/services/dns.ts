/** The cluster's DNS server on this node. */
import { closeSync } from "node:fs";
import { createInformerSet, resourceReferences } from "#api/client/index.ts";
import { dnsConfigs, type LiveObject } from "#api/index.ts";
import { createDns } from "#node/dns/index.ts";
import { readDnsClient } from "#node/network/io.ts";
import { withCache } from "#node/offline-mode/index.ts";
import { defineComponent, defineComponentSlot, startedComponent } from "../../components/component.ts";
import { hasDns, hasVirtualIps } from "../../config/features.ts";
import { agentIpcChannel } from "../agent-ipc-channel.ts";
import { type ApiAccess, connectToApi } from "../api-access.host.ts";
import { offlineCache } from "../offline-cache.ts";
import { sharedNodes } from "./proxy.ts";

export const dnsAccess = defineComponentSlot<ApiAccess>("dns-access");

export const clusterDns = defineComponent({
  name: "dns",
  runsIn: "services",
  isEnabled: hasDns,
  needs: { cache: offlineCache, api: dnsAccess, nodes: sharedNodes, agent: agentIpcChannel },
  onError: "restart",
  async start({ world, config, paths, print, cache, api, nodes, agent }) {
    const { dnsAddress: address, clusterDomain: domain } = config;
    await using stack = new AsyncDisposableStack();
    const informers = createInformerSet({ client: withCache(connectToApi(api, "dns"), cache), world });
    stack.defer(() => informers.stop());
    const dns = createDns({
      world,
      services: informers.informer(resourceReferences.services),
      endpointSlices: informers.informer(resourceReferences.endpointSlices),
      nodes,
      namespaces: informers.informer<LiveObject>(resourceReferences.namespaces, { metadataOnly: true }),
      configs: informers.informer(dnsConfigs),
      address,
      domain,
      networks: [config.podCidr, config.serviceCidr].flatMap((ranges) => ranges.split(",")),
      hasVirtualIps: hasVirtualIps(config),
      namespaceOf: (client) => readDnsClient(paths.network, client).dnsNamespace,
      ownerOf: (client) => readDnsClient(paths.network, client).namespace,
      sockets: {
        open: (at) => agent.openSocket(at),
        close: closeSync,
        onServing: () => agent.call("completeHandover"),
      },
    });
    stack.defer(() => {
      dns.stopRepairs();
      return dns.isServing ? agent.finishServing(() => dns.stop()) : dns.stop();
    });
    await dns.start();
    print("dns", `${address} for ${domain}`);
    return startedComponent(dns, stack.move());
  },
  health: (dns) => dns.problems(),
});
