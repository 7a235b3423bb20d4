/** Finds the interfaces through which pod traffic leaves the host. */
import { ipFamilies } from "#lib/base/index.ts";
import { kernelSupportsFamily, type Link, type RouteSocket } from "#lib/netlink/index.ts";

/**
 * Documentation addresses (RFC 5737, RFC 3849) that stand in for the internet. No packet to these addresses leaves the
 * host.
 */
export const documentationAddresses = { IPv4: "198.51.100.1", IPv6: "2001:db8:ffff::1" } as const;

/**
 * Returns the interfaces that lead to the internet and to the node addresses `peers`. Empty while the host has no route
 * to any of them.
 */
export function findUplinks(route: RouteSocket, peers: Iterable<string>): readonly Link[] {
  const deviceTowards = (address: string) => route.routeTowards(address)?.interfaceIndex ?? [];
  const [defaultUplink] = ipFamilies
    .filter(kernelSupportsFamily)
    .flatMap((family) => deviceTowards(documentationAddresses[family]));
  const indexes = new Set([
    ...(defaultUplink === undefined ? [] : [defaultUplink]),
    ...[...peers].flatMap(deviceTowards),
  ]);
  return [...indexes].flatMap((index) => route.link(index) ?? []).filter(({ name }) => name !== "lo");
}
