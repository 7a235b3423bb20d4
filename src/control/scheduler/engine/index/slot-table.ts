/** Base class for per-slot typed arrays that are updated from a log of changed nodes. Pure. */
import type { NodeInfo } from "../../state/node-info.ts";
import type { ChangeLog, NodeSlots } from "./slots.ts";

export abstract class NodeSlotTable {
  readonly #slots: NodeSlots;
  readonly #log: ChangeLog;
  #readTo = Number.NEGATIVE_INFINITY;
  #length = 0;

  constructor(slots: NodeSlots, log: ChangeLog) {
    this.#slots = slots;
    this.#log = log;
  }

  /** Brings the arrays up to date. */
  refresh(): void {
    const slots = this.#slots;
    const log = this.#log;
    this.#reserve();
    if (log.isLost(this.#readTo, slots.end)) {
      for (let slot = 0; slot < slots.end; slot++) this.update(slot, slots.at(slot));
    } else {
      for (let index = this.#readTo; index < log.end; index++) {
        const slot = log.at(index);
        this.update(slot, slots.at(slot));
      }
    }
    this.#readTo = log.end;
  }

  /** Updates only these slots. The next `refresh` updates the rest. */
  refreshOnly(few: readonly number[]): void {
    this.#reserve();
    for (const slot of few) this.update(slot, this.#slots.at(slot));
  }

  /** Makes the next `refresh` update all slots. */
  protected forget(): void {
    this.#readTo = Number.NEGATIVE_INFINITY;
  }

  #reserve(): void {
    const { capacity } = this.#slots;
    if (this.#length === capacity) return;
    this.#length = capacity;
    this.allocate(capacity);
    this.#readTo = Number.NEGATIVE_INFINITY;
  }

  protected abstract allocate(length: number): void;
  protected abstract update(slot: number, node: NodeInfo | undefined): void;
}
