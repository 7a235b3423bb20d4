/**
 * Slots: numbers of nodes, so that typed arrays can hold what is known about them; and a log of changed nodes, so that
 * such an array is brought up to date at the cost of the change. Pure.
 */
import { hashName } from "../../decision/tie-break.ts";
import type { NodeInfo } from "../../state/node-info.ts";

const capacityMin = 64;

export class Slots {
  readonly #free: number[] = [];
  readonly #nodes: (NodeInfo | undefined)[] = [];
  /** `hashes` holds hashes of the nodes' names, for breaking ties. */
  hashes = new Uint32Array(capacityMin);
  /** `nodeChanges` holds the changes of Node objects: labels, taints, allocatable resources. */
  readonly nodeChanges = new ChangeLog();
  /** `podChanges` holds the changes of Node objects and of the pods on them. */
  readonly podChanges = new ChangeLog();

  /** Returns the length of arrays by slot. */
  get capacity(): number {
    return this.hashes.length;
  }

  /** All slots in use are below this one. */
  get end(): number {
    return this.#nodes.length;
  }

  /** Returns undefined if the slot is free, or only pods of a missing node are known. */
  at(slot: number): NodeInfo | undefined {
    const info = this.#nodes[slot];
    return info?.node && info;
  }

  slotOf(info: NodeInfo): number {
    if (info.slot !== undefined) return info.slot;
    const slot = this.#free.pop() ?? this.#nodes.length;
    if (slot === this.capacity) this.hashes = grown(this.hashes, slot * 2);
    this.#nodes[slot] = info;
    info.slot = slot;
    this.hashes[slot] = hashName(info.name);
    return slot;
  }

  /**
   * The caller must call this method after each change: a node that no longer exists and has no pods gives its slot
   * back.
   */
  release(info: NodeInfo): void {
    const { slot } = info;
    if (!info.isEmpty || slot === undefined) return;
    info.slot = undefined;
    this.#nodes[slot] = undefined;
    this.#free.push(slot);
  }
}

const logSize = 1 << 14;

/** A ChangeLog holds the latest changes, in order. Each reader remembers up to where it has read. */
export class ChangeLog {
  readonly #slots = new Int32Array(logSize);
  #end = 0;

  add(slot: number): void {
    this.#slots[this.#end & (logSize - 1)] = slot;
    this.#end += 1;
  }

  get end(): number {
    return this.#end;
  }

  /**
   * Returns whether a reader must look at all nodes, because changes are overwritten or there are more of them than
   * nodes.
   */
  isLost(since: number, nodes: number): boolean {
    return this.#end - since > Math.min(logSize, nodes);
  }

  at(index: number): number {
    return this.#slots[index & (logSize - 1)]!;
  }
}

/** Returns a longer copy. */
export function grown<T extends Uint32Array | Int32Array>(array: T, length: number): T {
  const longer = new (array.constructor as new (length: number) => T)(length);
  longer.set(array);
  return longer;
}
