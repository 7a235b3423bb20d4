/**
 * Per-block summaries of nodes, where a block is a run of consecutive nodes in name order. A node change invalidates
 * one block, and readers scan blocks instead of nodes. Pure.
 */
import type { NodeInfo } from "../../state/node-info.ts";
import type { NodeNameOrder } from "./name-order.ts";
import { NodeSlotTable } from "./slot-table.ts";
import type { NodeSlots } from "./slots.ts";

/** A block holds 64 nodes, so a large cluster has about as many blocks as a block has nodes. */
const blockBits = 6;

export abstract class NodeBlockTable extends NodeSlotTable {
  protected readonly order: NodeNameOrder;
  #nodes: NodeNameOrder["nodes"] = [];
  #isOutdated = new Uint8Array(0);

  constructor(order: NodeNameOrder, slots: NodeSlots) {
    super(slots, slots.podChanges);
    this.order = order;
  }

  protected get blocks(): number {
    return this.#isOutdated.length;
  }

  /** Recomputes the summaries of changed blocks. */
  protected refreshBlocks(): void {
    this.refresh();
    const { nodes } = this.order;
    if (this.#nodes !== nodes) {
      this.#nodes = nodes;
      this.#isOutdated = new Uint8Array(Math.ceil(nodes.length / 2 ** blockBits)).fill(1);
      this.reset();
    }
    const isOutdated = this.#isOutdated;
    for (let block = 0; block < isOutdated.length; block++) {
      if (isOutdated[block] === 0) continue;
      isOutdated[block] = 0;
      this.summarize(block);
    }
  }

  /** Makes the next `refreshBlocks` summarize all blocks. */
  protected forgetBlocks(): void {
    this.#nodes = [];
  }

  protected startOf(block: number): number {
    return block << blockBits;
  }

  protected endOf(block: number): number {
    return Math.min(this.order.slots.length, (block + 1) << blockBits);
  }

  protected allocate(): void {
    this.forgetBlocks();
  }

  protected update(slot: number, node: NodeInfo | undefined): void {
    // After a node is added or removed, `refreshBlocks` recomputes all blocks anyway.
    if (node && this.#nodes === this.order.nodes) this.#isOutdated[this.order.positions[slot]! >> blockBits] = 1;
  }

  /** Allocates storage for `blocks` blocks. `summarize` is then called for each. */
  protected abstract reset(): void;
  protected abstract summarize(block: number): void;
}
