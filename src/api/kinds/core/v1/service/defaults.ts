import type { Draft } from "#api/meta/object.ts";
import { canonicalIp } from "#lib/base/index.ts";
import type { Service, ServiceSpec } from "#api/types/core.v1.ts";
import { isExternallyAccessible } from "./kinds.ts";

/** Three hours. */
const clientAffinitySeconds = 10800;

const canonical = (address: string): string => canonicalIp(address) ?? address;

export function setServiceDefaults(service: Draft<Service>): void {
  const spec = (service.spec ??= {} as ServiceSpec);
  spec.sessionAffinity ||= "None";
  if (spec.sessionAffinity === "None") delete spec.sessionAffinityConfig;
  if (spec.sessionAffinity === "ClientIP" && spec.sessionAffinityConfig?.clientIP?.timeoutSeconds === undefined) {
    spec.sessionAffinityConfig = { clientIP: { timeoutSeconds: clientAffinitySeconds } };
  }
  // Canonicalize, because an IPv6 address has many spellings but its IPAddress object has one name.
  if (spec.clusterIP) spec.clusterIP = canonical(spec.clusterIP);
  if (spec.clusterIPs) spec.clusterIPs = spec.clusterIPs.map(canonical);
  spec.type ||= "ClusterIP";
  for (const port of spec.ports ?? []) {
    port.protocol ||= "TCP";
    port.targetPort ||= port.port;
  }
  if (isExternallyAccessible(service)) spec.externalTrafficPolicy ||= "Cluster";
  if (spec.type !== "ExternalName") spec.internalTrafficPolicy ??= "Cluster";
  if (spec.type === "LoadBalancer") {
    spec.allocateLoadBalancerNodePorts ??= true;
    for (const ingress of service.status?.loadBalancer?.ingress ?? []) {
      if (ingress.ip) ingress.ipMode ??= "VIP";
    }
  }
}
