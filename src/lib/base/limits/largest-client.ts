/**
 * Picks the client that loses connections when a listener has too many. An IPv6 client owns a whole /64 and could use a
 * new address per connection, so counting by address is not enough. Counting only by /64 is not enough either, because
 * all pods of a node share one. Clients are therefore ranked by network first, then by address.
 */
import { formatIp, maskedCidr, parseIp, unmapIpv4 } from "../net/ip.ts";

/** Returns the /64 of an IPv6 address. An IPv4 address is returned unchanged. */
export function clientSubnetOf(address: string): string {
  const ip = unmapIpv4(address).includes(":") ? parseIp(address) : undefined;
  return ip === undefined ? address : formatIp(maskedCidr({ ...ip, prefixLength: 64 }));
}

/** Returns the largest client in the largest network, or the first in a tie. `clients` must not be empty. */
export function heaviestClient<T extends { readonly network: string }>(
  clients: ReadonlyMap<string, T>,
  sizeOf: (client: T) => number,
): T {
  const networks = new Map<string, { size: number; largest: T }>();
  for (const client of clients.values()) {
    const network = networks.get(client.network);
    if (network === undefined) networks.set(client.network, { size: sizeOf(client), largest: client });
    else {
      network.size += sizeOf(client);
      if (sizeOf(client) > sizeOf(network.largest)) network.largest = client;
    }
  }
  return networks.values().reduce((most, each) => (each.size > most.size ? each : most)).largest;
}
