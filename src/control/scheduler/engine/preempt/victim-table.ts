/**
 * Caches each node's preemption victims for pods with the same requests and priority, considering only resources. The
 * harm values are stored in a typed array, so one pass finds the best of thousands of nodes. Pure.
 */
import { tieBreakRank } from "../../decision/tie-break.ts";
import {
  chooseVictims,
  preemptionCriteriaCount,
  potentialVictims,
  type PdbLister,
  type Preemption,
} from "../../preemption/preemption.ts";
import type { NodeInfo } from "../../state/node-info.ts";
import type { PodInfo } from "../../state/pod-template.ts";
import { nodeFitsStatus } from "../filter/filter-statuses.ts";
import type { ResourceFit } from "../filter/resource-fit.ts";
import { NodeSlotTable } from "../index/slot-table.ts";
import type { NodeSlots } from "../index/slots.ts";

/** Preemption makes the pod fit on this node. */
export const preemptible = -1;
/** The node has no pod of a lower priority. */
export const noLowerPriorityPods = 0;

export class VictimTable extends NodeSlotTable {
  /**
   * By slot: `preemptible`, `noLowerPriorityPods`, or the status that would remain after removing all lower-priority pods.
   */
  results = new Int32Array(0);
  readonly #pod: PodInfo;
  readonly #resourceFit: ResourceFit;
  readonly #budgets: PdbLister;
  readonly #slots: NodeSlots;
  /** `Preemption.harm` by slot, `preemptionCriteriaCount` numbers each. */
  #harm = new Float64Array(0);

  constructor(pod: PodInfo, resourceFit: ResourceFit, budgets: PdbLister, slots: NodeSlots) {
    super(slots, slots.podChanges);
    this.#pod = pod;
    this.#resourceFit = resourceFit;
    this.#budgets = budgets;
    this.#slots = slots;
  }

  /** Returns the least harmful preemption among the candidate nodes. */
  best(isCandidate: (slot: number) => boolean, seed: number): Preemption | undefined {
    const { hashes, end } = this.#slots;
    const results = this.results;
    let best = -1;
    for (let slot = 0; slot < end; slot++) {
      if (results[slot] !== preemptible || !isCandidate(slot)) continue;
      const order = best < 0 ? -1 : this.#compare(slot, best);
      if (order > 0) continue;
      if (order < 0 || this.#isFirst(slot, best, hashes, seed)) best = slot;
    }
    if (best < 0) return undefined;
    const result = this.#preemptionOn(this.#slots.at(best)!);
    return typeof result === "object" ? result : undefined;
  }

  protected allocate(length: number): void {
    this.results = new Int32Array(length);
    this.#harm = new Float64Array(length * preemptionCriteriaCount);
  }

  protected update(slot: number, node: NodeInfo | undefined): void {
    const result = node ? this.#preemptionOn(node) : noLowerPriorityPods;
    this.results[slot] = typeof result === "object" ? preemptible : result;
    if (typeof result === "object") this.#harm.set(result.harm, slot * preemptionCriteriaCount);
  }

  #preemptionOn(node: NodeInfo): Preemption | number {
    const potential = potentialVictims(this.#pod, node);
    if (potential.length === 0) return noLowerPriorityPods;
    const fit = this.#resourceFit;
    const status = fit.statusOf(node, potential);
    if (status !== nodeFitsStatus) return status;
    return chooseVictims(node, potential, (victims) => fit.statusOf(node, victims) === nodeFitsStatus, this.#budgets);
  }

  #compare(a: number, b: number): number {
    const harm = this.#harm;
    for (let part = 0; part < preemptionCriteriaCount; part++) {
      const difference = harm[a * preemptionCriteriaCount + part]! - harm[b * preemptionCriteriaCount + part]!;
      if (difference !== 0) return difference;
    }
    return 0;
  }

  #isFirst(a: number, b: number, hashes: Uint32Array, seed: number): boolean {
    const order = tieBreakRank(hashes[a]!, seed) - tieBreakRank(hashes[b]!, seed);
    return order < 0 || (order === 0 && this.#slots.at(a)!.name < this.#slots.at(b)!.name);
  }
}
