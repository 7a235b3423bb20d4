/**
 * Counts the routes that objects expand to, without expanding them. Hosts, paths and listeners multiply, so a few
 * kilobytes could otherwise occupy the API server and every proxy for minutes. Pure.
 */
import { keyOf } from "#api/index.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import type { Gateway, GatewayRoute } from "../kinds/gateway-api.ts";
import { annotationsOfIngress } from "./annotations/read.ts";
import { gatewayKeyOf, matchesParentRef } from "./gateway/host-uses.ts";
import { memoizeByObject } from "./reuse.ts";

/** A namespace with more is not served at all, because a path that was left out would fall through to another. */
export const routesPerNamespaceMax = 50_000;

export const tooManyRoutesMessage = `the namespace has more than ${routesPerNamespaceMax} routes, so none is served; use fewer hosts, paths and listeners, or split the namespace`;

export interface RoutingObjects {
  readonly ingresses: Iterable<Ingress>;
  readonly gateways: Iterable<Gateway>;
  readonly routes: Iterable<GatewayRoute>;
}

/** Returns an upper bound for each namespace. */
export function countRoutes(objects: RoutingObjects): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  const add = ({ metadata: { namespace } }: Ingress | Gateway | GatewayRoute, count: number) =>
    counts.set(namespace, (counts.get(namespace) ?? 0) + count);
  const gateways = new Map(Array.from(objects.gateways, (each) => [keyOf(each), each]));
  for (const ingress of objects.ingresses) add(ingress, countOfIngress(ingress));
  for (const gateway of gateways.values()) add(gateway, gateway.spec.listeners.length);
  for (const route of objects.routes) add(route, countOfRoute(route, gateways));
  return counts;
}

const countOfIngress = memoizeByObject((ingress: Ingress): number => {
  const { rules = [], tls = [], defaultBackend } = ingress.spec ?? {};
  const aliasCount = annotationsOfIngress(ingress).aliases.length;
  const pathCount = rules.reduce((sum, { http }) => sum + (http?.paths.length ?? 0) + (defaultBackend ? 1 : 0), 0);
  // A `tls` entry without hosts covers all of them.
  const tlsHostCount = tls.reduce((sum, { hosts }) => sum + (hosts?.length || rules.length + aliasCount), 0);
  return Math.max(1, pathCount) * (1 + aliasCount) + tlsHostCount;
});

function countOfRoute(route: GatewayRoute, gateways: ReadonlyMap<string, Gateway>): number {
  const { parentRefs = [], hostnames = [], rules = [] } = route.spec;
  const listeners = parentRefs.flatMap((parent) => {
    const all = gateways.get(gatewayKeyOf(route, parent) ?? "")?.spec.listeners ?? [];
    return all.filter((listener) => matchesParentRef(listener, parent));
  });
  const matchCount = rules.reduce((sum, { matches }) => sum + (matches?.length || 1), 0);
  // A listener with an exact hostname serves only that host.
  const hostCounts = listeners.map(({ hostname = "*" }) => (hostname.startsWith("*") ? hostnames.length || 1 : 1));
  return (
    Math.max(1, matchCount) *
    Math.max(
      1,
      hostCounts.reduce((sum, count) => sum + count, 0),
    )
  );
}
