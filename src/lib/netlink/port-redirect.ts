/** Redirects one port of an address with DNAT, in a table of its own, for both remote and local clients. */
import { ipFamilyOf, ipBytes, joinHostPort } from "#lib/base/index.ts";
import * as nft from "./nft-expressions.ts";
import { NftBatch, NftSocket } from "./nftables.ts";

export interface PortRedirect {
  readonly table: string;
  /** Priority of the NAT chains. The lowest matching priority decides a connection's destination. */
  readonly priority: number;
  readonly protocols: readonly ("tcp" | "udp")[];
  readonly from: { readonly address: string; readonly port: number };
  readonly to: { readonly address: string; readonly port: number };
}

const hooks = ["prerouting", "output"] as const;

/**
 * Installs the rules if they are missing. Returns true if they were missing.
 *
 * @throws NetlinkError if the kernel lacks nf_tables NAT
 */
export function ensurePortRedirect({ table, priority, protocols, from, to }: PortRedirect): boolean {
  const family = ipFamilyOf(from.address);
  const comment = [from, to].map(({ address, port }) => joinHostPort(address, port)).join(" to ");
  using socket = new NftSocket(family);
  const present = socket.rules(table).filter((rule) => rule.comment === comment);
  if (present.length === hooks.length * protocols.length) return false;
  const batch = new NftBatch(family).addTable(table).deleteTable(table).addTable(table);
  const { first } = nft.registers;
  const port = first + nft.addressRegisters(family);
  for (const hook of hooks) {
    batch.addChain(table, hook, { type: "nat", hook, priority });
    for (const protocol of protocols) {
      const rule = [
        nft.loadAddress(family, "destination", first),
        nft.compare(first, "==", ipBytes(from.address)),
        ...nft.isForPort(protocol, from.port, first),
        nft.immediate(first, ipBytes(to.address)),
        nft.immediate(port, Uint8Array.of(to.port >> 8, to.port & 255)),
        nft.destinationNat(family, { address: first, port }),
      ];
      batch.addRule(table, hook, rule, { comment });
    }
  }
  socket.commit(batch);
  return true;
}

export function removePortRedirect(table: string, address: string): void {
  const family = ipFamilyOf(address);
  using socket = new NftSocket(family);
  socket.commit(new NftBatch(family).addTable(table).deleteTable(table));
}
