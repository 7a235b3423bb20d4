/** The subprocess of the Service proxy and of DNS. */
import type { ComponentList } from "../../components/component.ts";
import type { ComponentRunner } from "../../components/runner.ts";
import type { SubprocessMethods } from "../protocol.ts";
import { clusterDns, dnsAccess } from "./dns.ts";
import { proxyAccess, serviceProxy, sharedNodes } from "./proxy.ts";

export const servicesComponents: ComponentList = [sharedNodes, [serviceProxy, clusterDns]];

export const servicesMethods = (runner: ComponentRunner): SubprocessMethods["services"] => ({
  async start({ proxy, dns }) {
    runner.provide(proxyAccess, proxy);
    runner.provide(dnsAccess, dns);
    await runner.start(servicesComponents);
  },
});
