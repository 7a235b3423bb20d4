/** What planning needs to know, and what it yields. */
import type { LoadBalancerIngress, Node, Pod, Service } from "#api/types/core.v1.ts";
import type { AddressRange } from "./pools.ts";

export interface BalancerFacts {
  /** This controller is responsible for these Services. */
  readonly services: readonly Service[];
  readonly nodes: readonly Node[];
  /** These nodes can serve outsiders. */
  readonly eligible: readonly Node[];
  /**
   * Returns the names of the nodes that have ready endpoints of the Service. It is called only for the policy `Local`.
   */
  readonly nodesWithEndpoints: (service: Service) => ReadonlySet<string>;
  readonly reserved: ReservedPorts;
  /** Returns the pods that have a host port such as `80/TCP`. The default is none. */
  readonly podsWithHostPort?: (port: string) => readonly Pod[];
  /** `proxy` is undefined if the nodes serve no Ingresses. */
  readonly proxy?: ProxyPorts | undefined;
  /** `pools` is undefined if there is no address pool. */
  readonly pools: PoolFacts | undefined;
}

/** A Service on a TCP port of the HTTP proxy would get the requests for the hosts of all namespaces. */
export interface ProxyPorts {
  /** Routes use these ports for HTTP and HTTPS. A Service loses them, also if it was there first. */
  readonly web: readonly number[];
  /** The other ports on which the proxies listen. A Service that already has such a port keeps it. */
  readonly ofGateways: readonly number[];
  /** An administrator lets these Services take the ports. */
  readonly yieldsTo: readonly string[];
}

export interface PoolFacts {
  readonly ranges: readonly AddressRange[];
  /** `since` says when the oldest pool was created, in RFC 3339. */
  readonly since: string;
}

/** `ReservedPorts` holds ports of the nodes that no Service can have. */
export interface ReservedPorts {
  /** `tunnels` holds the UDP ports of the pod network. */
  readonly tunnels?: readonly number[];
  /** `cluster` holds TCP ports by which the nodes reach each other. */
  readonly cluster: readonly number[];
  readonly nodePorts: { readonly first: number; readonly last: number };
}

export interface Balance {
  readonly ingress: readonly LoadBalancerIngress[];
  /** `announcers` holds the nodes that announce the address, if it is from a pool. */
  readonly announcers?: readonly string[];
  /** `problem` says why addresses or ports are missing. */
  readonly problem?: string;
}

/** Each entry begins with the key of its Service. */
export type Balances = readonly (readonly [string, Balance])[];

export const noNodes = "there are no available nodes";

/** Returns the nodes for the clients of a Service. Without any endpoint, all nodes are as good. */
export function nodesFor(service: Service, { eligible, nodesWithEndpoints }: BalancerFacts): readonly Node[] {
  if (service.spec?.externalTrafficPolicy !== "Local") return eligible;
  const names = nodesWithEndpoints(service);
  const chosen = eligible.filter(({ metadata }) => names.has(metadata.name!));
  return chosen.length > 0 ? chosen : eligible;
}

export const ingressOf = ({ status }: Service): readonly LoadBalancerIngress[] => status?.loadBalancer?.ingress ?? [];
