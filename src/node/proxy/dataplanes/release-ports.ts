/**
 * Removes leftover Service rules that could cut servers off from each other.
 *
 * Rules stay in the kernel while the agent restarts, and rules from when the nodes had other addresses may redirect
 * traffic between servers. The Service proxy would replace those rules, but the proxy starts only after the servers
 * have reached each other.
 */
import { anyAddress, type Cidr, cidrContainsIpString, formatIpBytes } from "#lib/base/index.ts";
import { isErrno, NftBatch, NftSocket } from "#lib/netlink/index.ts";
import { serviceSets } from "../rules/nft-layout.ts";
import { tableNames } from "./nftables.ts";

const protocolTcp = 6;

export interface ReleasePortsOptions {
  /** The servers' TCP ports. */
  readonly ports: readonly number[];
  /** Also selects the IP family. */
  readonly serviceCidr: Cidr;
  /** Name of the nf_tables table. Only tests override this. */
  readonly table?: string;
}

/**
 * Deletes the rules for these ports on external addresses, and returns their number. Does nothing without permission.
 */
export function releasePorts({ ports, serviceCidr, table = "kubun-services" }: ReleasePortsOptions): number {
  try {
    using nft = new NftSocket(serviceCidr.family);
    const batch = new NftBatch(serviceCidr.family);
    let count = 0;
    for (const name of tableNames(table)) {
      for (const set of serviceSets) {
        const found = nft.elements(name, set).filter(({ key }) => isTaken(key, ports, serviceCidr));
        if (found.length > 0) batch.deleteElements(name, set, found);
        count += found.length;
      }
    }
    if (count > 0) nft.commit(batch);
    return count;
  } catch (error) {
    if (isErrno(error, "EPERM", "EACCES", "EPROTONOSUPPORT", "EAFNOSUPPORT", "EOPNOTSUPP")) return 0;
    throw error;
  }
}

/** Keys hold address, protocol and port, each padded to four bytes. */
function isTaken(key: Uint8Array, ports: readonly number[], serviceCidr: Cidr): boolean {
  const address = formatIpBytes(key.subarray(0, -8));
  const isExternal = address !== anyAddress[serviceCidr.family] && !cidrContainsIpString(serviceCidr, address);
  return isExternal && key.at(-8) === protocolTcp && ports.includes((key.at(-4)! << 8) | key.at(-3)!);
}
