/**
 * Counts packets to Services in a separate table. The table sees packets before they are translated or rejected, and
 * issues no verdicts, so it works with both the nf_tables and iptables dataplanes.
 */
import type { IpFamily } from "#lib/base/index.ts";
import { nft, NftBatch, NftSocket } from "#lib/netlink/index.ts";
import type { PacketCounts, PacketCounters } from "../connection-meter.ts";
import type { Frontend } from "../plan.ts";
import { addVerdictMapLookups, serviceKey, setNames } from "../rules/nft-layout.ts";

const table = "kubun-traffic";
const map = setNames.services;
/** The chain runs after connection tracking, before the proxy's own chains. */
const priority = -120;

export class NftPacketCounters implements PacketCounters {
  readonly #family: IpFamily;
  /** A Service's chain is named after its index in this list. */
  #services: readonly string[] = [];

  constructor(family: IpFamily) {
    this.#family = family;
  }

  replace(services: ReadonlyMap<string, readonly Frontend[]>): void {
    const batch = new NftBatch(this.#family).addTable(table).deleteTable(table);
    if (services.size > 0) this.#addRules(batch, [...services.values()]);
    using socket = new NftSocket(this.#family);
    socket.commit(batch);
    this.#services = [...services.keys()];
  }

  read(): ReadonlyMap<string, PacketCounts> {
    if (this.#services.length === 0) return new Map();
    using socket = new NftSocket(this.#family);
    const chains = Map.groupBy(socket.counters(table), ({ chain }) => chain);
    return new Map(
      this.#services.flatMap((service, at) => {
        const [all, first] = chains.get(`s${at}`) ?? [];
        return all && first ? [[service, { packets: all.packets, connections: first.packets }] as const] : [];
      }),
    );
  }

  #addRules(batch: NftBatch, services: readonly (readonly Frontend[])[]): void {
    const { first } = nft.registers;
    batch.addTable(table).addSet(table, map, { key: ["address", "protocol", "port"], data: "verdict" });
    // Two Services may claim one external address.
    const chains = new Map<string, { readonly frontend: Frontend; readonly chain: string }>();
    for (const [at, frontends] of services.entries()) {
      const chain = `s${at}`;
      batch.addChain(table, chain).addRule(table, chain, [nft.counter()]);
      batch.addRule(table, chain, [...nft.connectionIs("state", nft.ctState.new, first), nft.counter()]);
      for (const frontend of frontends) chains.set(frontend.key, { frontend, chain });
    }
    const elements = [...chains.values()].map(({ frontend, chain }) => ({
      key: serviceKey(this.#family, frontend),
      data: { type: "goto", chain } as const,
    }));
    batch.addElements(table, map, elements);
    for (const hook of ["prerouting", "output"] as const) {
      batch.addChain(table, hook, { type: "filter", hook, priority });
      addVerdictMapLookups(batch, { table, family: this.#family }, hook, { set: map });
    }
  }
}
