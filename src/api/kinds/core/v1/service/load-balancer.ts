/** Tells the load balancer addresses that belong to a Service from the node addresses that Services share. */
import type { Draft } from "#api/meta/object.ts";
import type { Service } from "#api/types/core.v1.ts";

/** Marks the Services that kubun's load balancer controller manages, and explains why one has no address. */
export const loadBalancerCondition = "kubun.dev/LoadBalancer";

/**
 * kubun lists ports in the status only for shared node addresses. Other controllers, such as kube-vip, also list them
 * for virtual IPs.
 */
export const usesBuiltInLoadBalancer = ({ status }: Draft<Service>): boolean =>
  status?.conditions?.some(({ type }) => type === loadBalancerCondition) ?? false;
