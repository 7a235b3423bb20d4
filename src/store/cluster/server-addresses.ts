/** Tracks servers that a node reaches at an address other than the advertised one, as behind NAT. Pure. */
import type { ServerAddress } from "./protocol.ts";

type Endpoint = Pick<ServerAddress, "address" | "port">;

/** Returns the server entry with this endpoint as its address, keeping the server's own address in `advertised`. */
export function reachableAddress({ advertised, ...server }: ServerAddress, { address, port }: Endpoint): ServerAddress {
  const own = advertised ?? { address: server.address, port: server.port };
  const isOwn = own.address === address && own.port === port;
  return { ...server, address, port, ...(!isOwn && { advertised: own }) };
}

/**
 * Returns the `listed` servers, keeping the address that this node already uses where it differs from the advertised
 * one.
 */
export function mergeServerAddresses(lists: {
  readonly known: readonly ServerAddress[];
  readonly listed: readonly ServerAddress[];
}): readonly ServerAddress[] {
  return lists.listed.map((server) => {
    const known = lists.known.find(({ name }) => name === server.name);
    return known?.advertised ? reachableAddress(server, known) : server;
  });
}
