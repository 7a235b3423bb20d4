/** A node may reach a server at another address than the one that the server advertises. Pure. */
import type { ServerAddress } from "./protocol.ts";

type Endpoint = Pick<ServerAddress, "address" | "port">;

/** Returns the server as a node knows it that reaches it at this endpoint. */
export function reachedAt({ advertised, ...server }: ServerAddress, { address, port }: Endpoint): ServerAddress {
  const own = advertised ?? { address: server.address, port: server.port };
  const isOwn = own.address === address && own.port === port;
  return { ...server, address, port, ...(!isOwn && { advertised: own }) };
}

/** Returns the servers that the cluster has `listed`. Those that the node reaches at other addresses keep these. */
export function keepReachedAddresses(lists: {
  readonly known: readonly ServerAddress[];
  readonly listed: readonly ServerAddress[];
}): readonly ServerAddress[] {
  return lists.listed.map((server) => {
    const known = lists.known.find(({ name }) => name === server.name);
    return known?.advertised ? reachedAt(server, known) : server;
  });
}
