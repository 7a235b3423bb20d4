/**
 * Caches per-node preemption results for the pods of one template. A result is valid until the node, its pods or its
 * domains' counts change. Pure.
 */
import type { Preemption } from "../../preemption/preemption.ts";
import type { TopologyDomainCounts } from "../index/pod-counts.ts";
import { NodeSlotTable } from "../index/slot-table.ts";
import type { NodeSlots } from "../index/slots.ts";

/** The best preemption on a node, or the status that it would still have after removing all lower-priority pods. */
export type PreemptionResult = Preemption | number;

export class PreemptionCache extends NodeSlotTable {
  readonly #known = new Map<number, { readonly domainState: readonly number[]; readonly result: PreemptionResult }>();
  #counts: readonly TopologyDomainCounts[] = [];

  constructor(slots: NodeSlots) {
    super(slots, slots.podChanges);
  }

  /** `counts` are the counts that `domainState` is derived from. */
  refreshFor(counts: readonly TopologyDomainCounts[]): void {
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
