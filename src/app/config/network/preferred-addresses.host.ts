/** Uses the routing table to find which of the machine's addresses other nodes can reach. */
import { ipFamilies, isLoopbackIp } from "#lib/base/index.ts";
import { kernelSupportsFamily, RouteSocket } from "#lib/netlink/index.ts";
import type { ServerAddress } from "#store/cluster/index.ts";
import type { NodeConfig } from "../node-config.ts";
import { clusterIpFamilies, nodeAddress } from "./addresses.ts";

/**
 * Fills in `preferredAddresses`, starting with the address that the node will use. The list is empty if the machine has
 * no address. A server keeps the address that other nodes know, as long as the machine still has that address.
 * Otherwise a node uses the source address of its route to the cluster, or else of its route to the default gateway.
 */
export function withPreferredAddresses(config: NodeConfig, servers: readonly ServerAddress[]): NodeConfig {
  const own = servers.filter(({ name }) => name === config.nodeName).map(({ address }) => address);
  const others = servers.map(({ address }) => address).filter((address) => !own.includes(address));
  const candidates = [...own, ...sourcesTowards(others)];
  const chosen = nodeAddress({ ...config, preferredAddresses: candidates }, clusterIpFamilies(config));
  return { ...config, preferredAddresses: isLoopbackIp(chosen) ? [] : [...new Set([chosen, ...candidates])] };
}

/** Prefers the source address towards the peer, for a node that is joining. */
export function withSourceAddressForPeer(config: NodeConfig, peer: string | undefined): NodeConfig {
  return { ...config, preferredAddresses: sourcesTowards(peer ? [peer] : []) };
}

/** Returns this machine's source addresses towards `others`, followed by those towards its default gateways. */
function sourcesTowards(others: readonly string[]): readonly string[] {
  if (process.platform !== "linux") return [];
  using route = new RouteSocket();
  const gateways = ipFamilies
    .filter(kernelSupportsFamily)
    .flatMap((family) => route.routes(family).find(({ destination }) => destination.endsWith("/0"))?.gateway ?? []);
  return [...others, ...gateways].flatMap((address) => route.sourceTowards(address) ?? []);
}

/** Includes the addresses of interfaces that are down. */
export function machineIpAddresses(): readonly string[] {
  if (process.platform !== "linux") return [];
  using route = new RouteSocket();
  const all = ipFamilies.filter(kernelSupportsFamily).flatMap((family) => route.addresses(family));
  return all.map(({ address }) => address.split("/")[0]);
}
