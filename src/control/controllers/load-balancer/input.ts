/** Inputs and outputs of load balancer planning. */
import type { LoadBalancerIngress, Node, Pod, Service } from "#api/types/core.v1.ts";
import type { AddressRange } from "./pools.ts";

export interface LoadBalancerInput {
  /** The Services that this controller manages. */
  readonly services: readonly Service[];
  /** All other Services whose status lists addresses, such as those that are being deleted. */
  readonly unmanaged?: readonly Service[];
  readonly nodes: readonly Node[];
  /** Nodes that can serve external traffic. */
  readonly eligible: readonly Node[];
  /** Returns the names of nodes with ready endpoints for the Service. Called only for externalTrafficPolicy `Local`. */
  readonly nodesWithEndpoints: (service: Service) => ReadonlySet<string>;
  readonly reserved: ReservedPorts;
  /** Returns the pods that use a host port such as `80/TCP`. */
  readonly podsWithHostPort?: (port: string) => readonly Pod[];
  /** Undefined if the nodes serve no Ingresses. */
  readonly proxy?: ProxyPorts | undefined;
  /**
   * Whether another product may serve the Services. kube-proxy and Cilium ignore the ports in a Service's status, and
   * open all of its ports on each listed address.
   */
  readonly hasForeignProxy?: boolean | undefined;
  /** The floating API address. No Service gets it, even if it is in a pool. */
  readonly apiAddress?: string | undefined;
  /** Undefined if there are no address pools. */
  readonly pools: AddressPoolInput | undefined;
}

/**
 * TCP ports used by the HTTP proxy. A Service on one of these ports would intercept the requests for all Ingress and
 * Gateway hostnames, in every namespace.
 */
export interface ProxyPorts {
  /** The ports that routes use. A Service that was granted such a port earlier keeps it. */
  readonly used: readonly number[];
  /** The HTTP and HTTPS ports, whether or not routes use them. */
  readonly web: readonly number[];
  /**
   * The namespaces that have HostClaims. Each closes `web` to all other namespaces, so that a waiting Service cannot
   * take the ports while the only Ingress is being recreated.
   */
  readonly hostOwners: readonly string[];
  /** Services that an administrator has allowed to take these ports. */
  readonly yieldsTo: readonly string[];
  /** Only this Service gets the floating address, although it exists only while there are routes. */
  readonly floating?: { readonly address: string; readonly service: string } | undefined;
}

export interface AddressPoolInput {
  readonly ranges: readonly AddressRange[];
  /** Creation time of the oldest pool, in RFC 3339 format. */
  readonly since: string;
}

/** Host ports that no Service may use. */
export interface ReservedPorts {
  /** UDP ports used by the pod network. */
  readonly tunnels?: readonly number[];
  /** TCP ports used for node-to-node traffic. */
  readonly cluster: readonly number[];
  readonly nodePorts: { readonly first: number; readonly last: number };
}

export interface LoadBalancerPlan {
  readonly ingress: readonly LoadBalancerIngress[];
  /** The nodes that announce the address, if it comes from a pool. */
  readonly announcers?: readonly string[];
  /** Explains why addresses or ports are missing. */
  readonly problem?: string;
  /** All of the ports belong to something else, so waiting will not help. */
  readonly isRefused?: boolean;
}

/** Pairs of Service key and Balance. */
export type LoadBalancerPlans = readonly (readonly [string, LoadBalancerPlan])[];

export const noAvailableNodesMessage = "there are no available nodes";

/** Returns the nodes that should receive a Service's traffic. If it has no endpoints, any eligible node will do. */
export function backendNodesFor(
  service: Service,
  { eligible, nodesWithEndpoints }: LoadBalancerInput,
): readonly Node[] {
  if (service.spec?.externalTrafficPolicy !== "Local") return eligible;
  const names = nodesWithEndpoints(service);
  const chosen = eligible.filter(({ metadata }) => names.has(metadata.name));
  return chosen.length > 0 ? chosen : eligible;
}

export const loadBalancerIngressOf = ({ status }: Service): readonly LoadBalancerIngress[] =>
  status?.loadBalancer?.ingress ?? [];
