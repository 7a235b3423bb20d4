/** The subprocess that runs the Service proxy and DNS. */
import { type ComponentList, whileRunning } from "../../components/component.ts";
import type { ComponentRunner } from "../../components/runner.ts";
import { offlineCacheComponentFor } from "../offline-cache.ts";
import { processMetrics } from "../process-metrics.host.ts";
import type { SubprocessMethods } from "../protocol.ts";
import { clusterDns, dnsAccess } from "./dns.ts";
import { httpProxyPorts, type HttpProxyPorts, loneAnnouncer, proxyAccess, serviceProxy, sharedNodes } from "./proxy.ts";
import { proxyStatus } from "./proxy-status.ts";

export const servicesComponents: ComponentList = [
  offlineCacheComponentFor("services"),
  sharedNodes,
  [serviceProxy, clusterDns],
  loneAnnouncer,
  proxyStatus,
];

export const servicesMethods = (runner: ComponentRunner, ports: HttpProxyPorts): SubprocessMethods["services"] => ({
  async start({ proxy, dns }) {
    runner.provide(httpProxyPorts, ports);
    runner.provide(proxyAccess, proxy);
    runner.provide(dnsAccess, dns);
    await runner.start(servicesComponents);
  },
  readMetrics(source) {
    const live =
      source === "kube-proxy" ? runner.get(whileRunning(serviceProxy)) : runner.get(whileRunning(clusterDns));
    const component = live.current();
    if (component === undefined) throw new Error(`${source} is not running; "agent status" shows why`);
    return component.formatMetrics() + processMetrics();
  },
});
