/**
 * Counts matching pods (selected by a constraint, or declaring a term) per node and per topology domain. Adding or
 * removing a pod updates only the counts that include its template. Pure.
 */
import type { NodeInfo } from "../../state/node-info.ts";
import type { PodInfo, PodTemplate } from "../../state/pod-template.ts";
import { growTypedArray, type NodeSlots } from "./slots.ts";
import { noTopologyDomain, type Topology } from "./topology.ts";

/** Returns how many times a pod of this template counts: 0 or 1, or more if it declares the same term repeatedly. */
export type PodCountWeight = (template: PodTemplate) => number;

/** Pods hypothetically removed from or added to one node. */
export interface PodPlacementChanges {
  readonly leaving: readonly PodInfo[];
  readonly coming: readonly PodInfo[];
}

export class PodCount {
  /** Identifies the membership. */
  readonly key: string;
  readonly membership: PodCountWeight;
  /** Labels that all members have. See `requiredLabels`. */
  readonly labels: readonly string[];
  bySlot: Int32Array;
  readonly #slots: NodeSlots;
  readonly #domains = new Map<string, TopologyDomainCounts>();

  constructor(
    of: { readonly key: string; readonly membership: PodCountWeight; readonly labels: readonly string[] },
    slots: NodeSlots,
  ) {
    this.key = of.key;
    this.membership = of.membership;
    this.labels = of.labels;
    this.#slots = slots;
    this.bySlot = new Int32Array(slots.capacity);
  }

  add(slot: number, by: number): void {
    if (slot >= this.bySlot.length) this.bySlot = growTypedArray(this.bySlot, this.#slots.capacity);
    this.bySlot[slot]! += by;
    for (const counts of this.#domains.values()) counts.add(slot, by);
  }

  /** `includes` restricts the count to some nodes, and `key` identifies that restriction. */
  byDomain(topology: Topology, key = "", includes?: (node: NodeInfo) => boolean): TopologyDomainCounts {
    const name = `${topology.key};${key}`;
    let counts = this.#domains.get(name);
    if (counts?.topology !== topology) {
      this.#domains.set(name, (counts = new TopologyDomainCounts(this, topology, this.#slots, includes)));
    }
    counts.refresh();
    return counts;
  }
}

export class TopologyDomainCounts {
  readonly topology: Topology;
  /** Number of pods, by domain. */
  sums = new Int32Array(0);
  /** Number of included nodes, by domain. Domains with no included nodes are ignored. */
  nodes = new Int32Array(0);
  readonly count: PodCount;
  readonly #slots: NodeSlots;
  readonly #includes: ((node: NodeInfo) => boolean) | undefined;
  #isIncluded = new Uint8Array(0);
  /** The `#version` at which the arrays were built. */
  #builtFrom = -1;

  constructor(
    count: PodCount,
    topology: Topology,
    slots: NodeSlots,
    includes: ((node: NodeInfo) => boolean) | undefined,
  ) {
    this.count = count;
    this.topology = topology;
    this.#slots = slots;
    this.#includes = includes;
  }

  add(slot: number, by: number): void {
    if (this.#builtFrom !== this.#version) return;
    const domain = this.topology.domains[slot]!;
    if (domain !== noTopologyDomain && this.#isIncluded[slot] === 1) this.sums[domain]! += by;
  }

  /** Recounts everything if nodes have changed, which is rare. */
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
      if (!node || domain === noTopologyDomain || (this.#includes && !this.#includes(node))) continue;
      this.#isIncluded[slot] = 1;
      this.nodes[domain]! += 1;
      this.sums[domain]! += bySlot[slot] ?? 0;
    }
  }

  /** Returns what the moves would add to the sum of the node's domain. */
  changeBy(slot: number, { leaving, coming }: PodPlacementChanges): number {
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
   * Changes when the counts must be rebuilt. The `includes` filter can depend on any node field, so if it is set, every
   * node change invalidates the counts. Otherwise only changes to topology labels do.
   */
  get #version(): number {
    return this.#includes ? this.#slots.nodeChanges.end : this.topology.version;
  }
}
