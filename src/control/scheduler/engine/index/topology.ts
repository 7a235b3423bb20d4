/** Maps each node to its topology domain for one label, such as its zone, rack or hostname. Pure. */
import { getKey } from "#lib/base/index.ts";
import type { NodeInfo } from "../../state/node-info.ts";
import type { NodeSlots } from "./slots.ts";

/** The domain of nodes without the label. */
export const noTopologyDomain = -1;

export class Topology {
  readonly key: string;
  /** Indexed by slot. */
  domains: Int32Array;
  /** Increases whenever a node changes its domain. */
  version = 0;
  readonly #ids = new Map<string, number>();
  /** Label values, by domain. A domain without nodes goes into `#free` and is reused for the next new value. */
  readonly #values: string[] = [];
  readonly #free: number[] = [];
  /** Number of nodes, by domain. */
  readonly #nodes: number[] = [];
  /** Number of domains with more than one node. */
  #sharedCount = 0;
  readonly #unlabelled = new Set<number>();

  constructor(key: string, slots: NodeSlots) {
    this.key = key;
    this.domains = new Int32Array(slots.capacity).fill(noTopologyDomain);
    for (let slot = 0; slot < slots.end; slot++) this.update(slot, slots.at(slot), slots.capacity);
  }

  /** Exclusive upper bound of domain IDs. */
  get size(): number {
    return this.#nodes.length;
  }

  /** Upper bound on the number of domains, counting unlabeled nodes as one extra domain. */
  get countMax(): number {
    return this.#ids.size + Math.min(1, this.#unlabelled.size);
  }

  /** True if no two nodes share a domain. */
  get isByNode(): boolean {
    return this.#sharedCount === 0;
  }

  update(slot: number, node: NodeInfo | undefined, capacity: number): void {
    if (this.domains.length < capacity) {
      const longer = new Int32Array(capacity).fill(noTopologyDomain);
      longer.set(this.domains);
      this.domains = longer;
    }
    const value = getKey(node?.labels, this.key);
    if (node && value === undefined) this.#unlabelled.add(slot);
    else this.#unlabelled.delete(slot);
    const domain = value === undefined ? noTopologyDomain : this.#idOf(value);
    const before = this.domains[slot]!;
    if (before === domain) return;
    if (before !== noTopologyDomain && --this.#nodes[before]! === 1) this.#sharedCount -= 1;
    if (before !== noTopologyDomain && this.#nodes[before] === 0) {
      this.#ids.delete(this.#values[before]!);
      this.#free.push(before);
    }
    if (domain !== noTopologyDomain && ++this.#nodes[domain]! === 2) this.#sharedCount += 1;
    this.domains[slot] = domain;
    this.version += 1;
  }

  #idOf(value: string): number {
    let id = this.#ids.get(value);
    if (id !== undefined) return id;
    id = this.#free.pop() ?? this.#nodes.push(0) - 1;
    this.#values[id] = value;
    this.#ids.set(value, id);
    return id;
  }
}
