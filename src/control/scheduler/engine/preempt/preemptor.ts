/**
 * DefaultPreemption for a pod that fits on no node: finds the node where evicting lower-priority pods does the least
 * harm. Pure.
 */
import {
  noVictimsMessage,
  preemptionNotHelpfulMessage,
  preemptionFailed,
  fitErrorMessage,
} from "../../decision/messages.ts";
import type { Snapshot } from "../../plugins/plugin.ts";
import {
  chooseVictims,
  pickBestPreemption,
  potentialVictims,
  preemptionIneligibleReason,
  type Preemption,
} from "../../preemption/preemption.ts";
import type { NodeInfo } from "../../state/node-info.ts";
import type { PodInfo, PodTemplate } from "../../state/pod-template.ts";
import { nodeFitsStatus, type FilterStatuses } from "../filter/filter-statuses.ts";
import type { PreparedFilters } from "../filter/prepared-filters.ts";
import type { ClusterIndex } from "../index/cluster-index.ts";
import { PreemptionCache, type PreemptionResult } from "./preemption-cache.ts";
import { noLowerPriorityPods, preemptible, VictimTable } from "./victim-table.ts";
import { tableCache } from "../table-cache.ts";

export interface PreemptorOptions {
  /** Each node's filter status, by slot. `emptySlotStatus` where the filters did not run. */
  readonly statuses: Int32Array;
  /** The pod's nominated node. */
  readonly nominated: NodeInfo | undefined;
  readonly seed: number;
  /** Unset if a plugin rejected all nodes up front. */
  readonly filters?: PreparedFilters;
  /** True if only resources matter, both for this pod and for the pods nominated ahead of it. */
  readonly isAboutResources?: boolean;
}

export class Preemptor {
  readonly #snapshot: Snapshot;
  readonly #index: ClusterIndex;
  readonly #statuses: FilterStatuses;
  readonly #statusAt: (pod: PodInfo, node: NodeInfo) => number;
  readonly #tables = tableCache<string, VictimTable>({
    name: "scheduler-victim-tables",
    tablesMax: 64,
    bytesPerNode: 44,
    nodes: () => this.#index.slots.capacity,
  });
  readonly #caches = tableCache<PodTemplate, PreemptionCache>({
    name: "scheduler-preemptions",
    tablesMax: 16,
    bytesPerNode: 200,
    nodes: () => this.#index.slots.capacity,
  });

  /** `statusAt` reruns all filters against the current cluster state. */
  constructor(
    snapshot: Snapshot,
    index: ClusterIndex,
    statuses: FilterStatuses,
    statusAt: (pod: PodInfo, node: NodeInfo) => number,
  ) {
    this.#snapshot = snapshot;
    this.#index = index;
    this.#statuses = statuses;
    this.#statusAt = statusAt;
  }

  /** Returns the best preemption, or a message that explains why preemption does not help. */
  preempt(
    pod: PodInfo,
    { statuses, nominated, seed, filters, isAboutResources }: PreemptorOptions,
  ): Preemption | string {
    const { slots } = this.#index;
    const isCandidate = (slot: number) => this.#statuses.isResolvable(statuses[slot]!);
    const reason = preemptionIneligibleReason(
      pod,
      nominated && isCandidate(slots.slotOf(nominated)) ? nominated : undefined,
    );
    if (reason !== undefined) return preemptionFailed(reason);
    if (!filters || !this.#index.hasPodsBelow(pod.template.priority)) {
      return this.#explain(isCandidate, () => noLowerPriorityPods);
    }
    const table = this.#tables.getOrCreate(pod.template.requestsKey, () => {
      return new VictimTable(pod, filters.tables.resourceFit, this.#snapshot.budgets, slots);
    });
    table.refresh();
    if (!isAboutResources) return this.#examineNodes(filters, table, isCandidate, seed);
    return table.best(isCandidate, seed) ?? this.#explain(isCandidate, (slot) => table.results[slot]!);
  }

  /** Call this after disruption budgets change. */
  forgetBudgets(): void {
    this.#tables.clear();
    this.#caches.clear();
  }

  /**
   * Handles a pod with constraints beyond resources, such as affinity. On most nodes, no running pod affects those
   * constraints. There, the resource-only result from `VictimTable` applies, unless a constraint rejects the node
   * outright. The remaining nodes are examined individually.
   */
  #examineNodes(
    filters: PreparedFilters,
    table: VictimTable,
    isCandidate: (slot: number) => boolean,
    seed: number,
  ): Preemption | string {
    const { slots } = this.#index;
    const { domainChecks, volumeFilters, deviceFilters, otherFilters } = filters.tables;
    // Results from plugins that run per pod cannot be reused for the template's other pods.
    const isShared = volumeFilters.length + deviceFilters.length + otherFilters.length === 0;
    const cache = isShared
      ? this.#caches.getOrCreate(filters.pod.template, () => new PreemptionCache(slots))
      : undefined;
    cache?.refreshFor(domainChecks.map((each) => each.counts));
    const isExamined = filters.nodesToExamine();
    const results = new Int32Array(slots.end);
    const examined: Preemption[] = [];
    for (let slot = 0; slot < slots.end; slot++) {
      if (!isCandidate(slot)) continue;
      const byResources = table.results[slot]!;
      let result: PreemptionResult = byResources;
      if (byResources !== noLowerPriorityPods && isExamined[slot] === 1) {
        const examine = () => this.#preemptionOn(slots.at(slot)!, filters);
        result = cache ? cache.getOrExamine(slot, filters.domainStateAt(slot), examine) : examine();
      } else if (byResources === preemptible) result = filters.statusAfterResourcesAt(slot) || preemptible;
      if (typeof result === "object") examined.push(result);
      else results[slot] = result;
    }
    const best = table.best((slot) => isCandidate(slot) && results[slot] === preemptible, seed);
    return (
      pickBestPreemption(best ? [...examined, best] : examined, seed) ??
      this.#explain(isCandidate, (slot) => results[slot]!)
    );
  }

  #preemptionOn(node: NodeInfo, filters: PreparedFilters): PreemptionResult {
    const { pod } = filters;
    const { cluster, budgets } = this.#snapshot;
    const potential = potentialVictims(pod, node);
    const coming = cluster.nominatedBefore(pod.template.priority, node);
    const canCompute = filters.canCompute([...potential, ...coming]);
    const statusWithout = (victims: readonly PodInfo[]) =>
      canCompute
        ? filters.statusWithout(node, victims)
        : cluster.without(node, victims, () => this.#statusAt(pod, node));
    const status = statusWithout(potential);
    if (status !== nodeFitsStatus) return status;
    return chooseVictims(node, potential, (victims) => statusWithout(victims) === nodeFitsStatus, budgets);
  }

  #explain(isCandidate: (slot: number) => boolean, resultAt: (slot: number) => number): string {
    const { nodes } = this.#snapshot.cluster;
    const byResult = new Map<number, number>();
    for (let slot = 0; slot < this.#index.slots.end; slot++) {
      if (!isCandidate(slot)) continue;
      const result = resultAt(slot);
      if (result !== preemptible) byResult.set(result, (byResult.get(result) ?? 0) + 1);
    }
    const reasons = new Map<string, number>();
    let others = nodes.length;
    for (const [result, count] of byResult) {
      others -= count;
      const texts = result === noLowerPriorityPods ? [noVictimsMessage] : this.#statuses.get(result).reasons;
      for (const text of texts) reasons.set(text, (reasons.get(text) ?? 0) + count);
    }
    if (others > 0) reasons.set(preemptionNotHelpfulMessage, others);
    return preemptionFailed(fitErrorMessage(nodes.length, reasons));
  }
}
