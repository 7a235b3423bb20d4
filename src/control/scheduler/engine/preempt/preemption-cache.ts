/**
 * Results of examining single nodes for preemption, for pods of one template. A result holds until the node or its pods
 * change, or the counts of its domains. Pure.
 */
import type { Preemption } from "../../preemption/preemption.ts";
import type { DomainCounts } from "../index/pod-counts.ts";
import { SlotTable } from "../index/slot-table.ts";
import type { Slots } from "../index/slots.ts";

/**
 * A PreemptionResult is the best preemption on a node, or the status that the node would still have without any less
 * important pod.
 */
export type PreemptionResult = Preemption | number;

export class PreemptionCache extends SlotTable {
  readonly #known = new Map<number, { readonly domainState: readonly number[]; readonly result: PreemptionResult }>();
  #counts: readonly DomainCounts[] = [];

  constructor(slots: Slots) {
    super(slots, slots.podChanges);
  }

  /** `counts` are the ones that `domainState` is made of. */
  refreshFor(counts: readonly DomainCounts[]): void {
    const isSame = counts.length === this.#counts.length && counts.every((each, at) => each === this.#counts[at]);
    if (!isSame) this.#known.clear();
    this.#counts = counts;
    this.refresh();
  }

  getOrExamine(slot: number, domainState: readonly number[], examine: () => PreemptionResult): PreemptionResult {
    const known = this.#known.get(slot);
    if (known && areEqual(domainState, known.domainState)) return known.result;
    const result = examine();
    this.#known.set(slot, { domainState, result });
    return result;
  }

  protected allocate(): void {
    this.#known.clear();
  }

  protected update(slot: number): void {
    this.#known.delete(slot);
  }
}

function areEqual(a: readonly number[], b: readonly number[]): boolean {
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}
