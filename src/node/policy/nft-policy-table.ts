/** Commits the policy rules to the kernel's nf_tables. */
import { ipFamilyOf, type IpFamily } from "#lib/base/index.ts";
import { isErrno, NftBatch, NftSocket } from "#lib/netlink/index.ts";
import { PolicyRules } from "./nft-rules.ts";
import type { RuleChange } from "./planner.ts";
import type { PolicyTable } from "./policy-table.ts";

export interface NftPolicyTableOptions {
  readonly family: IpFamily;
  /**
   * Address of the cluster DNS server, which pods can always reach. Undefined if another host serves cluster DNS. An
   * address of the other IP family is ignored.
   */
  readonly dnsAddress: string | undefined;
}

/** The table alternates between these names, so that a replacement can coexist with the old table. */
const tableNames = ["kubun-policies-a", "kubun-policies-b"] as const;

export class NftPolicyTable implements PolicyTable {
  readonly family: IpFamily;
  readonly #dnsAddress: string | undefined;
  #socket: NftSocket | undefined;
  #rules: PolicyRules;
  #handle = 0n;
  #generation = 0;

  constructor({ family, dnsAddress }: NftPolicyTableOptions) {
    this.family = family;
    this.#dnsAddress = dnsAddress !== undefined && ipFamilyOf(dnsAddress) === family ? dnsAddress : undefined;
    this.#rules = new PolicyRules(tableNames[0], family);
  }

  unsupportedReason(): string | undefined {
    const rules = new PolicyRules(`kubun-probe-policies-${process.pid}`, this.family);
    try {
      const batch = rules.create(undefined);
      batch.addSet(rules.table, "ranges", { key: ["protocol", "port"], intervals: true });
      this.#nft.commit(batch.deleteTable(rules.table));
      return undefined;
    } catch (error) {
      if (isErrno(error, "EPERM", "EACCES")) return "it needs root (CAP_NET_ADMIN)";
      return `this kernel lacks a part of nf_tables (${(error as Error).message})`;
    }
  }

  /** Commits the new table before deleting the old table. In between, a connection must pass both tables. */
  replace(all: RuleChange): void {
    const [old, other] = this.#tables();
    if (old !== undefined && other !== undefined) this.#delete(other);
    const rules = new PolicyRules(old === tableNames[0] ? tableNames[1] : tableNames[0], this.family);
    this.#commit(rules.changeElements(all, rules.addChains(all, rules.create(this.#dnsAddress))));
    this.#rules = rules;
    this.#handle = this.#nft.table(rules.table)?.handle ?? 0n;
    if (old !== undefined) this.#delete(old);
  }

  update(change: RuleChange): void {
    this.#commit(this.#rules.addChains(change));
    this.#commit(this.#rules.changeElements(change));
    this.#commit(this.#rules.deleteChains(change));
  }

  isIntact(): boolean {
    const generation = this.#nft.generation();
    if (generation === this.#generation) return true;
    if (this.#nft.table(this.#rules.table)?.handle !== this.#handle) return false;
    this.#generation = generation;
    return true;
  }

  exists(): boolean {
    return this.#tables().length > 0;
  }

  destroy(): void {
    for (const table of this.#tables()) this.#delete(table);
  }

  close(): void {
    this.#socket?.[Symbol.dispose]();
    this.#socket = undefined;
  }

  /** There are two tables if a previous run exited in the middle of a replacement. */
  #tables(): string[] {
    return tableNames.filter((table) => this.#nft.table(table) !== undefined);
  }

  #delete(table: string): void {
    this.#commit(new NftBatch(this.family).deleteTable(table));
  }

  #commit(batch: NftBatch): void {
    if (batch.isEmpty) return;
    this.#nft.commit(batch);
    this.#generation = this.#nft.generation();
  }

  get #nft(): NftSocket {
    return (this.#socket ??= new NftSocket(this.family));
  }
}
