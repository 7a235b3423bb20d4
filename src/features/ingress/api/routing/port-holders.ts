/** Finds the ports on the nodes that belong to LoadBalancer Services, and are therefore closed to routes. Pure. */
import { keyOf, usesBuiltInLoadBalancer } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";

/** Maps each TCP port to its Service's `namespace/name`. */
export const portHoldersOf = (services: Iterable<Service>): ReadonlyMap<number, string> =>
  new Map(Iterator.from(services).flatMap((each) => heldPortsOf(each).map((port) => [port, keyOf(each)] as const)));

export function heldPortsOf(service: Service): readonly number[] {
  if (!usesBuiltInLoadBalancer(service)) return [];
  return (service.status?.loadBalancer?.ingress ?? [])
    .flatMap(({ ports = [] }) => ports)
    .flatMap(({ port, protocol, error }) => (protocol === "TCP" && error === undefined ? port : []));
}

export const portTakenMessage = (port: number, service: string): string =>
  `the Service ${service} receives all connections to port ${port} on the nodes`;
