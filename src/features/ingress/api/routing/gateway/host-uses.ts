/** Determines which hosts Gateway routes use, and on behalf of which namespace. Pure. */
import { gatewayGroup } from "#api/kubun/index.ts";
import type { Gateway, GatewayListener, GatewayRoute, ParentReference } from "../../kinds/gateway-api.ts";
import type { HostnameUsage } from "../hosts.ts";
import { type GatewayObjects, isManagedGateway, gatewayRoutesOf } from "./input.ts";
import { admitsNamespace } from "./listeners.ts";

export type HostnameUsageInput = Pick<
  GatewayObjects,
  "classes" | "gateways" | "httpRoutes" | "grpcRoutes" | "tlsRoutes"
> & {
  readonly namespaces: Pick<GatewayObjects["namespaces"], "get">;
};

export const allRouteHostnameUsages = (input: HostnameUsageInput): readonly HostnameUsage[] =>
  gatewayRoutesOf(input).flatMap(({ route }) => routeHostnameUsages(route, input));

/** A route that its Gateway does not allow claims no hosts, because any namespace can create such a route. */
export function routeHostnameUsages(route: GatewayRoute, input: HostnameUsageInput): readonly HostnameUsage[] {
  return (route.spec.parentRefs ?? []).flatMap((parent) => {
    const gateway = input.gateways.get(gatewayKeyOf(route, parent) ?? "");
    if (gateway === undefined || !isManagedGateway(gateway, input.classes)) return [];
    const { namespace = "", creationTimestamp: since = "" } = route.metadata;
    return gateway.spec.listeners
      .filter(
        (listener) =>
          matchesParentRef(listener, parent) && admitsNamespace({ gateway, listener }, namespace, input.namespaces),
      )
      .flatMap((listener) =>
        intersectHostnames(listener.hostname, route.spec.hostnames ?? []).map((host) => ({
          host,
          since,
          gatewayNamespace: gateway.metadata.namespace,
          namespace: hostClaimantsOf(host, { gateway, listener }, route)[0],
        })),
      );
  });
}

/**
 * Returns the namespaces on whose behalf a route can serve a host, in order of preference. If the listener specifies
 * the host, all routes that the listener allows share that host, as the Gateway API intends.
 */
export function hostClaimantsOf(
  host: string,
  { gateway, listener }: { readonly gateway: Gateway; readonly listener: GatewayListener },
  { metadata: { namespace = "" } }: GatewayRoute,
): readonly [string, ...string[]] {
  return host !== "" && listener.hostname === host ? [gateway.metadata.namespace ?? "", namespace] : [namespace];
}

/** Returns undefined if the parent is not a Gateway. */
export function gatewayKeyOf({ metadata }: GatewayRoute, parent: ParentReference): string | undefined {
  const { group = gatewayGroup, kind = "Gateway", namespace = metadata.namespace, name } = parent;
  return group === gatewayGroup && kind === "Gateway" ? `${namespace}/${name}` : undefined;
}

export const matchesParentRef = (listener: GatewayListener, { sectionName, port }: ParentReference): boolean =>
  (sectionName === undefined || sectionName === listener.name) && (port === undefined || port === listener.port);

/** Returns the intersection of the listener's hostname and the route's hostnames. */
export function intersectHostnames(listener = "", hostnames: readonly string[]): readonly string[] {
  if (hostnames.length === 0) return [listener];
  return hostnames.flatMap((host) => {
    if (listener === "" || listener === host || isBelow(host, listener)) return [host];
    return isBelow(listener, host) ? [listener] : [];
  });
}

/** Returns whether the wildcard covers `host`, which may be a more specific wildcard. */
const isBelow = (host: string, wildcard: string): boolean =>
  wildcard.startsWith("*.") && host.replace(/^\*/, "x").endsWith(wildcard.slice(1)) && host !== wildcard;
