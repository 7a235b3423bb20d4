/** Finds the best node for pods whose scores differ by resources only. Pure. */
import { tieBreakIndex } from "../../decision/tie-break.ts";
import { nodeFitsStatus } from "../filter/filter-statuses.ts";
import type { NodeFit } from "../filter/node-fit.ts";
import type { ResourceFit } from "../filter/resource-fit.ts";
import { NodeBlockTable } from "../index/block-table.ts";
import type { NodeNameOrder } from "../index/name-order.ts";
import type { NodeSlots } from "../index/slots.ts";

export class TopScoringNodes extends NodeBlockTable {
  readonly #nodeFit: NodeFit;
  readonly #resourceFit: ResourceFit;
  /** Each block's highest score, and the number of nodes with that score. */
  #highest = new Int32Array(0);
  #equals = new Int32Array(0);

  constructor(
    fits: { readonly nodeFit: NodeFit; readonly resourceFit: ResourceFit },
    order: NodeNameOrder,
    slots: NodeSlots,
  ) {
    super(order, slots);
    this.#nodeFit = fits.nodeFit;
    this.#resourceFit = fits.resourceFit;
  }

  /** Returns the slot of the best node, or undefined if no node fits. Both tables and the order must be up to date. */
  best(seed: number): number | undefined {
    this.refreshBlocks();
    const highest = this.#highest;
    const equals = this.#equals;
    let most = Number.NEGATIVE_INFINITY;
    let count = 0;
    for (let block = 0; block < equals.length; block++) {
      if (equals[block] === 0 || highest[block]! < most) continue;
      if (highest[block]! > most) count = 0;
      most = highest[block]!;
      count += equals[block]!;
    }
    return count === 0 ? undefined : this.#find(most, tieBreakIndex(count, seed));
  }

  protected reset(): void {
    this.#highest = new Int32Array(this.blocks);
    this.#equals = new Int32Array(this.blocks);
  }

  protected summarize(block: number): void {
    const { slots } = this.order;
    const { statuses: nodeStatuses } = this.#nodeFit;
    const { statuses: resourceStatuses, scores } = this.#resourceFit;
    const end = this.endOf(block);
    let highest = Number.NEGATIVE_INFINITY;
    let equals = 0;
    for (let at = this.startOf(block); at < end; at++) {
      const slot = slots[at]!;
      const score = scores[slot]!;
      if (score < highest || nodeStatuses[slot] !== nodeFitsStatus || resourceStatuses[slot] !== nodeFitsStatus)
        continue;
      equals = score > highest ? 1 : equals + 1;
      highest = score;
    }
    this.#highest[block] = highest;
    this.#equals[block] = equals;
  }

  /** Returns the slot of the `index`th node, in name order, with this score. */
  #find(score: number, index: number): number {
    let left = index;
    let block = 0;
    for (; ; block++) {
      const equals = this.#highest[block] === score ? this.#equals[block]! : 0;
      if (left < equals) break;
      left -= equals;
    }
    const { slots } = this.order;
    const { statuses: nodeStatuses } = this.#nodeFit;
    const { statuses: resourceStatuses, scores } = this.#resourceFit;
    for (let at = this.startOf(block); ; at++) {
      const slot = slots[at]!;
      const isEqual =
        scores[slot] === score && nodeStatuses[slot] === nodeFitsStatus && resourceStatuses[slot] === nodeFitsStatus;
      if (isEqual && left-- === 0) return slot;
    }
  }
}
