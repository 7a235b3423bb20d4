/** The cluster's DNS server on this node. */
import { createInformerSet, resourceReferences } from "#api/client/index.ts";
import { createDns } from "#node/dns/index.ts";
import { defineComponent, defineSlot, stoppedBy } from "../../components/component.ts";
import { hasDns } from "../../config/features.ts";
import { type ApiAccess, connectToApi } from "../api-access.ts";

export const dnsAccess = defineSlot<ApiAccess>("the credentials of DNS");

export const clusterDns = defineComponent({
  name: "DNS",
  runsIn: "services",
  isEnabled: hasDns,
  needs: { api: dnsAccess },
  onError: "restart",
  async start({ world, config, print, api }) {
    const { dnsAddress: address, clusterDomain: domain } = config;
    await using stack = new AsyncDisposableStack();
    const informers = createInformerSet({ client: connectToApi(api, "dns"), world });
    stack.defer(() => informers.stop());
    const dns = createDns({
      world,
      services: informers.informer(resourceReferences.services),
      endpointSlices: informers.informer(resourceReferences.endpointSlices),
      address,
      domain,
      networks: [config.podCidr, config.serviceCidr].flatMap((ranges) => ranges.split(",")),
    });
    await dns.start();
    stack.defer(() => dns.stop());
    print("dns", `${address} for ${domain}`);
    return stoppedBy(stack.move());
  },
});
