/** The nf_tables dataplane: converts frontends to set elements and commits them over netlink. */
import type { IpFamily, Logger } from "#lib/base/index.ts";
import {
  type ConntrackEntry,
  deleteConntrackEntries,
  deleteUnrepliedEntries,
  NftBatch,
  NftSocket,
} from "#lib/netlink/index.ts";
import type { Dataplane } from "../dataplane.ts";
import { AffinityChains } from "../rules/affinity-chains.ts";
import { recordNftChange, emptyNftState, planNftChange, planNftReplacement } from "../rules/nft-diff.ts";
import { addEndpointChain, beginNftTable, type NftLayout } from "../rules/nft-layout.ts";
import type { Frontend } from "../plan.ts";
import type { FrontendChange } from "../rule-table.ts";
import { staleUdpFlows } from "../rules/udp-flows.ts";
import { prepareHost, restoreHost } from "./host.ts";
import { resetTranslatedConnections } from "./reset-connections.ts";

export interface NftDataplaneOptions extends NftLayout {
  readonly log: Logger;
}

/** Returns the two names between which the table alternates on each replacement. */
export const tableNames = (table: string): [string, string] => [`${table}-a`, `${table}-b`];

export class NftDataplane implements Dataplane {
  readonly name = "nftables";
  readonly description =
    "proxying Services with nf_tables: cluster IPs, external IPs and node ports (including 127.0.0.1) work from pods and from this host";
  readonly family: IpFamily;
  readonly #options: NftDataplaneOptions;
  #socket: NftSocket | undefined;
  /** The layout of the current table, including its name. */
  #layout: NftLayout;
  #state = emptyNftState();
  #affinity: AffinityChains;
  #generation = 0;
  #tableHandle = 0n;

  constructor(options: NftDataplaneOptions) {
    this.family = options.family;
    this.#options = options;
    this.#layout = options;
    this.#affinity = new AffinityChains(options);
  }

  /**
   * Creates the new table next to the old table, and then deletes the old table. Replacing the table in one transaction
   * would lose packets in flight. A packet could pass the new table's hook before the commit and the old table's hook
   * after the commit, and so find no rules in either table.
   */
  async replace(frontends: readonly Frontend[]): Promise<void> {
    const [old, other] = this.#tables();
    if (old !== undefined && other !== undefined) this.#commit(new NftBatch(this.family).deleteTable(other));
    const [first, second] = tableNames(this.#options.table);
    const layout = { ...this.#options, table: old === first ? second : first };
    const batch = beginNftTable(layout);
    const change = planNftReplacement(this.family, frontends);
    for (const chain of change.newChains) addEndpointChain(batch, layout, chain);
    const affinity = new AffinityChains(layout);
    affinity.set(
      batch,
      frontends.map((after) => ({ after })),
    );
    for (const [set, elements] of change.add) batch.addElements(layout.table, set, elements);
    prepareHost(layout);
    this.#commit(batch);
    this.#layout = layout;
    this.#affinity = affinity;
    this.#state = emptyNftState();
    recordNftChange(this.#state, change);
    this.#tableHandle = this.#nft.table(layout.table)?.handle ?? 0n;
    if (old !== undefined) this.#commit(new NftBatch(this.family).deleteTable(old));
    this.#forget(staleUdpFlows(frontends.map((after) => ({ before: undefined, after }))));
  }

  async update(changes: readonly FrontendChange[]): Promise<void> {
    const change = planNftChange(this.family, this.#state, changes);
    // Commit chains first, in their own transaction. During a commit, a packet sees new elements but not the rules of
    // new chains, so the packet would leave untranslated.
    const chains = new NftBatch(this.family);
    for (const chain of change.newChains) addEndpointChain(chains, this.#layout, chain);
    this.#affinity.set(chains, changes);
    this.#commit(chains);
    const batch = new NftBatch(this.family);
    for (const [set, elements] of change.remove) batch.deleteElements(this.#layout.table, set, elements);
    for (const [set, elements] of change.add) batch.addElements(this.#layout.table, set, elements);
    this.#affinity.deleteUnused(batch, changes);
    this.#commit(batch);
    recordNftChange(this.#state, change);
    this.#forget(staleUdpFlows(changes));
  }

  async isIntact(): Promise<boolean> {
    const generation = this.#nft.generation();
    if (generation === this.#generation) return true;
    // Other software has committed a change. The rules are intact if the table has the same handle.
    if (this.#nft.table(this.#layout.table)?.handle !== this.#tableHandle) return false;
    this.#generation = generation;
    return true;
  }

  close(): void {
    this.#socket?.[Symbol.dispose]();
    this.#socket = undefined;
  }

  async destroy(): Promise<void> {
    const tables = this.#tables();
    const batch = new NftBatch(this.family);
    for (const table of tables) batch.deleteTable(table);
    this.#nft.commit(batch);
    restoreHost(this.#options, tables.length > 0);
  }

  /** Returns the existing tables. There are two tables if a previous run exited in the middle of a replacement. */
  #tables(): string[] {
    return tableNames(this.#options.table).filter((table) => this.#nft.table(table) !== undefined);
  }

  get #nft(): NftSocket {
    return (this.#socket ??= new NftSocket(this.family));
  }

  #commit(batch: NftBatch): void {
    if (batch.isEmpty) return;
    this.#nft.commit(batch);
    this.#generation = this.#nft.generation();
  }

  forgetAttempts(endpoints: ReadonlySet<string>): void {
    deleteUnrepliedEntries(this.family, endpoints);
  }

  resetConnections(select: (connection: ConntrackEntry) => boolean): number {
    return resetTranslatedConnections(this.family, select);
  }

  #forget(isStale: ReturnType<typeof staleUdpFlows>): void {
    if (isStale === undefined) return;
    const flows = deleteConntrackEntries(this.family, isStale);
    if (flows > 0) this.#options.log.debug("deleted stale UDP conntrack entries", { flows });
  }
}
