/**
 * Which client loses connections when a listener has too many. An IPv6 client has a whole /64, and could give each
 * connection an address of its own. Pods of one node share a /64, too. So the network counts first, and then the address.
 */
import { formatIp, networkOf, parseIp, withoutMapping } from "./ip.ts";

/** An IPv4 address is a network of its own. */
export function networkOfClient(address: string): string {
  const ip = withoutMapping(address).includes(":") ? parseIp(address) : undefined;
  return ip === undefined ? address : formatIp(networkOf({ ...ip, prefixLength: 64 }));
}

/** Returns the largest client of the largest network, and of equal ones the first. `clients` is not empty. */
export function largestClient<T extends { readonly network: string }>(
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
