/**
 * Assigns each node a small integer, its slot, so that per-node data fits in typed arrays. Also logs changed nodes, so
 * that updating such an array costs only as much as the change. Pure.
 */
import { hashName } from "../../decision/tie-break.ts";
import type { NodeInfo } from "../../state/node-info.ts";

const capacityMin = 64;

export class NodeSlots {
  readonly #free: number[] = [];
  readonly #nodes: (NodeInfo | undefined)[] = [];
  /** Node name hashes, for breaking ties. */
  hashes = new Uint32Array(capacityMin);
  /** Changes to Node objects: labels, taints, allocatable resources. */
  readonly nodeChanges = new ChangeLog();
  /** Changes to Node objects or the pods on them. */
  readonly podChanges = new ChangeLog();

  /** The required length of per-slot arrays. */
  get capacity(): number {
    return this.hashes.length;
  }

  /** Exclusive upper bound of the slots in use. */
  get end(): number {
    return this.#nodes.length;
  }

  /** Returns undefined if the slot is free, or if its Node object is missing and only its pods are known. */
  at(slot: number): NodeInfo | undefined {
    const info = this.#nodes[slot];
    return info?.node && info;
  }

  slotOf(info: NodeInfo): number {
    if (info.slot !== undefined) return info.slot;
    const slot = this.#free.pop() ?? this.#nodes.length;
    if (slot === this.capacity) this.hashes = growTypedArray(this.hashes, slot * 2);
    this.#nodes[slot] = info;
    info.slot = slot;
    this.hashes[slot] = hashName(info.name);
    return slot;
  }

  /** Call this after every change. Frees the slot if the node no longer exists and has no pods. */
  release(info: NodeInfo): void {
    const { slot } = info;
    if (!info.isEmpty || slot === undefined) return;
    info.slot = undefined;
    this.#nodes[slot] = undefined;
    this.#free.push(slot);
  }
}

const logSize = 1 << 14;

/** A ring buffer of recently changed slots. Each reader tracks its own position. */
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
   * Reports whether a reader should rescan all nodes, because unread entries were overwritten or outnumber the nodes.
   */
  isLost(since: number, nodes: number): boolean {
    return this.#end - since > Math.min(logSize, nodes);
  }

  at(index: number): number {
    return this.#slots[index & (logSize - 1)]!;
  }
}

/** Returns a longer copy. */
export function growTypedArray<T extends Uint32Array | Int32Array>(array: T, length: number): T {
  const longer = new (array.constructor as new (length: number) => T)(length);
  longer.set(array);
  return longer;
}
