/** Computes a node's server list after `agent member update`. */
import { anyAddress, canonicalIp, ipFamilyOf, isLoopbackIp } from "#lib/base/index.ts";
import { reachableAddress, type ServerAddress } from "#store/cluster/index.ts";
import { ConfigError } from "../config-error.ts";

/** IP addresses by server name. */
export type ServerAddressUpdates = Readonly<Record<string, string>>;

/**
 * Returns the list with the new addresses. The node's own name is accepted and ignored, so the same command works on
 * every node. Throws ConfigError for any other unknown name, or for an address that the server cannot have.
 */
export function withNewAddresses(
  servers: readonly ServerAddress[],
  { ownName, addresses }: { readonly ownName: string; readonly addresses: ServerAddressUpdates },
): readonly ServerAddress[] {
  const names = servers.map(({ name }) => name);
  const given = new Map(Object.entries(addresses));
  for (const [name, address] of given) {
    if (name !== ownName && !names.includes(name)) {
      const known = names.length === 0 ? "it knows no other server" : `it knows ${names.join(", ")}`;
      throw new ConfigError(`this node knows no server called ${name}; ${known}`);
    }
    if (canonicalIp(address) === undefined) throw new ConfigError(`${name}=${address} is not an IP address`);
    if (canonicalIp(address) === anyAddress[ipFamilyOf(address)])
      throw new ConfigError(`${name}=${address} is a wildcard address`);
    const before = servers.find((each) => each.name === name)?.address;
    if (before !== undefined && isLoopbackIp(address) && !isLoopbackIp(before))
      throw new ConfigError(`${name}=${address} is a loopback address`);
    const twin = [...given].find(([other, its]) => other !== name && its === address);
    if (twin !== undefined) throw new ConfigError(`${name} and ${twin[0]} cannot both have the address ${address}`);
  }
  return servers.map((server) =>
    reachableAddress(server, {
      address: canonicalIp(given.get(server.name) ?? "") ?? server.address,
      port: server.port,
    }),
  );
}
