/** Maintains one table's chains for the frontends that have session affinity. */
import type { NftBatch } from "#lib/netlink/index.ts";
import type { Backend } from "../plan.ts";
import type { FrontendChange } from "../rule-table.ts";
import { affinityChainsOf, type NftLayout, setAffinityChain } from "./nft-layout.ts";

const keyOf = ({ address, port }: Backend): string => `${address} ${port}`;

export class AffinityChains {
  readonly #layout: NftLayout;
  /**
   * Endpoint IDs, by chain name. An endpoint that is removed and added again gets a new ID, so that its former clients
   * stay with the endpoints that they have moved to.
   */
  readonly #ids = new Map<string, ReadonlyMap<string, number>>();
  #lastId = 0;

  constructor(layout: NftLayout) {
    this.#layout = layout;
  }

  /** The batch must be committed before any element points to the chains. */
  set(batch: NftBatch, changes: readonly Pick<FrontendChange, "after">[]): void {
    for (const chain of changes.flatMap(({ after }) => affinityChainsOf(after))) {
      const before = this.#ids.get(chain.name);
      const ids = new Map(chain.endpoints.map(keyOf).map((key) => [key, before?.get(key) ?? this.#newId()]));
      this.#ids.set(chain.name, ids);
      setAffinityChain(batch, this.#layout, chain, (endpoint) => ids.get(keyOf(endpoint))!);
    }
  }

  /** The batch must already remove the elements that point to the chains. */
  deleteUnused(batch: NftBatch, changes: readonly FrontendChange[]): void {
    for (const { before, after } of changes) {
      const kept = affinityChainsOf(after).map(({ name }) => name);
      for (const { name } of affinityChainsOf(before).filter((chain) => !kept.includes(chain.name))) {
        batch.deleteChain(this.#layout.table, name);
        this.#ids.delete(name);
      }
    }
  }

  #newId(): number {
    this.#lastId = (this.#lastId + 1) % 2 ** 31;
    return this.#lastId;
  }
}
