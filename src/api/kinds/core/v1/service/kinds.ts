/** Properties of a Service that follow from its type. */
import type { Draft } from "#api/meta/object.ts";
import type { Service } from "#api/types/core.v1.ts";

export const hasClusterIp = ({ spec }: Draft<Service>): boolean => spec?.type !== "ExternalName";

export const isHeadless = ({ spec }: Draft<Service>): boolean =>
  spec?.clusterIPs?.length === 1 && spec.clusterIPs[0] === "None";

export const isLoadBalancer = ({ spec }: Draft<Service>): boolean => spec?.type === "LoadBalancer";

export const hasNodePorts = (service: Draft<Service>): boolean =>
  service.spec?.type === "NodePort" ||
  (isLoadBalancer(service) && service.spec?.allocateLoadBalancerNodePorts !== false);

export const isExternallyAccessible = ({ spec }: Draft<Service>): boolean =>
  spec?.type === "LoadBalancer" ||
  spec?.type === "NodePort" ||
  (spec?.type === "ClusterIP" && (spec.externalIPs?.length ?? 0) > 0);

/** Returns whether load balancers need a health check port, which tells them if a node has endpoints. */
export const needsHealthCheckPort = (service: Draft<Service>): boolean =>
  isLoadBalancer(service) && service.spec?.externalTrafficPolicy === "Local";
