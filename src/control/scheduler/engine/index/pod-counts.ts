/**
 * How many pods of some kind (selected by a constraint, or with a certain term) are on each node and in each topology
 * domain. A pod that comes or goes changes only the counts that include its template. Pure.
 */
import type { NodeInfo } from "../../state/node-info.ts";
import type { PodInfo, PodTemplate } from "../../state/pod-template.ts";
import { grown, type Slots } from "./slots.ts";
import { noDomain, type Topology } from "./topology.ts";

/**
 * `Membership` says how often a pod of this template counts: 0 or 1, or more if it states the same term several times.
 */
export type Membership = (template: PodTemplate) => number;

/** `PodMoves` holds the pods that would leave one node or come to it. */
export interface PodMoves {
  readonly leaving: readonly PodInfo[];
  readonly coming: readonly PodInfo[];
}

export class PodCount {
  /** Identifies the membership. */
  readonly key: string;
  readonly membership: Membership;
  /** `labels` holds the labels that all members have (`requiredLabels`). */
  readonly labels: readonly string[];
  bySlot: Int32Array;
  readonly #slots: Slots;
  readonly #domains = new Map<string, DomainCounts>();

  constructor(
    of: { readonly key: string; readonly membership: Membership; readonly labels: readonly string[] },
    slots: Slots,
  ) {
    this.key = of.key;
    this.membership = of.membership;
    this.labels = of.labels;
    this.#slots = slots;
    this.bySlot = new Int32Array(slots.capacity);
  }

  add(slot: number, by: number): void {
    if (slot >= this.bySlot.length) this.bySlot = grown(this.bySlot, this.#slots.capacity);
    this.bySlot[slot]! += by;
    for (const counts of this.#domains.values()) counts.add(slot, by);
  }

  /** `includes` limits the count to some nodes; `key` identifies it. */
  byDomain(topology: Topology, key = "", includes?: (node: NodeInfo) => boolean): DomainCounts {
    const name = `${topology.key};${key}`;
    let counts = this.#domains.get(name);
    if (counts?.topology !== topology) {
      this.#domains.set(name, (counts = new DomainCounts(this, topology, this.#slots, includes)));
    }
    counts.refresh();
    return counts;
  }
}

export class DomainCounts {
  readonly topology: Topology;
  /** `sums` counts the pods by domain. */
  sums = new Int32Array(0);
  /** `nodes` counts the included nodes by domain. A domain with none does not exist for this count. */
  nodes = new Int32Array(0);
  readonly count: PodCount;
  readonly #slots: Slots;
  readonly #includes: ((node: NodeInfo) => boolean) | undefined;
  #isIncluded = new Uint8Array(0);
  /** `#builtFrom` is the `#version` that the arrays belong to. */
  #builtFrom = -1;

  constructor(count: PodCount, topology: Topology, slots: Slots, includes: ((node: NodeInfo) => boolean) | undefined) {
    this.count = count;
    this.topology = topology;
    this.#slots = slots;
    this.#includes = includes;
  }

  add(slot: number, by: number): void {
    if (this.#builtFrom !== this.#version) return;
    const domain = this.topology.domains[slot]!;
    if (domain !== noDomain && this.#isIncluded[slot] === 1) this.sums[domain]! += by;
  }

  /** Counts everything again after a change of nodes, which is rare. */
  refresh(): void {
    if (this.#builtFrom === this.#version) return;
    this.#builtFrom = this.#version;
    const { domains, size } = this.topology;
    const slots = this.#slots;
    const { bySlot } = this.count;
    this.sums = new Int32Array(size);
    this.nodes = new Int32Array(size);
    this.#isIncluded = new Uint8Array(slots.capacity);
    for (let slot = 0; slot < slots.end; slot++) {
      const domain = domains[slot]!;
      const node = slots.at(slot);
      if (!node || domain === noDomain || (this.#includes && !this.#includes(node))) continue;
      this.#isIncluded[slot] = 1;
      this.nodes[domain]! += 1;
      this.sums[domain]! += bySlot[slot] ?? 0;
    }
  }

  /** Returns what the moves would add to the sum of the node's domain. */
  changeBy(slot: number, { leaving, coming }: PodMoves): number {
    if (this.#isIncluded[slot] !== 1) return 0;
    const { membership } = this.count;
    let change = 0;
    for (const { template } of coming) change += membership(template);
    for (const { template } of leaving) change -= membership(template);
    return change;
  }

  /** Returns the fewest pods in any domain, or 0 if there are fewer domains than `domainsMin`. */
  least(domainsMin: number): number {
    let least = Number.POSITIVE_INFINITY;
    let domains = 0;
    for (let domain = 0; domain < this.sums.length; domain++) {
      if (this.nodes[domain] === 0) continue;
      domains += 1;
      if (this.sums[domain]! < least) least = this.sums[domain]!;
    }
    return domains < domainsMin || domains === 0 ? 0 : least;
  }

  get total(): number {
    let total = 0;
    for (const sum of this.sums) total += sum;
    return total;
  }

  /**
   * `includes` may read anything of a node, so with it every change of a node counts; else only changes of the topology
   * label.
   */
  get #version(): number {
    return this.#includes ? this.#slots.nodeChanges.end : this.topology.version;
  }
}
