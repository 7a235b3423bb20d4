/**
 * Caches each node's resource fit and score, for pods with the same requests and priority. Placing a pod recomputes
 * only its node. Pure.
 */
import type { SchedulerProfile } from "../../configuration/profile.ts";
import { insufficientResourceReason } from "../../decision/messages.ts";
import { allocationScore, balanceScore } from "../../plugins/resource-scores.ts";
import type { ClusterState } from "../../state/cluster-state.ts";
import type { NodeInfo } from "../../state/node-info.ts";
import type { PodInfo, PodTemplate } from "../../state/pod-template.ts";
import { fitCheckedRequests } from "../../state/resources.ts";
import { NodeSlotTable } from "../index/slot-table.ts";
import type { NodeSlots } from "../index/slots.ts";
import { nodeFitsStatus, type FilterStatuses } from "./filter-statuses.ts";

export class ResourceFit extends NodeSlotTable {
  /** Indexed by slot. */
  statuses = new Int32Array(0);
  /** The weighted sum of the NodeResourcesFit and NodeResourcesBalancedAllocation scores, by slot. */
  scores = new Int32Array(0);
  readonly #template: PodTemplate;
  readonly #cluster: ClusterState;
  readonly #profile: SchedulerProfile;
  readonly #statuses: FilterStatuses;
  readonly #checked: readonly (readonly [name: string, amount: number])[];
  readonly #isChecked: boolean;
  readonly #fitWeight: number;
  readonly #balanceWeight: number;

  constructor(
    template: PodTemplate,
    cluster: ClusterState,
    profile: SchedulerProfile,
    slots: NodeSlots,
    statuses: FilterStatuses,
  ) {
    super(slots, slots.podChanges);
    this.#template = template;
    this.#cluster = cluster;
    this.#profile = profile;
    this.#statuses = statuses;
    this.#isChecked = profile.filters.has("NodeResourcesFit");
    this.#checked = fitCheckedRequests(template.requests, profile.nodeResourcesFit);
    const { resources } = profile.nodeResourcesBalancedAllocation;
    const hasRequests = resources.some(({ name }) => template.requests.get(name));
    this.#fitWeight = profile.weights.get("NodeResourcesFit") ?? 0;
    this.#balanceWeight = hasRequests ? (profile.weights.get("NodeResourcesBalancedAllocation") ?? 0) : 0;
  }

  protected allocate(length: number): void {
    this.statuses = new Int32Array(length);
    this.scores = new Int32Array(length);
  }

  protected update(slot: number, node: NodeInfo | undefined): void {
    if (!node) return;
    const template = this.#template;
    this.statuses[slot] = this.statusOf(node);
    let score = 0;
    if (this.#fitWeight > 0) {
      score += this.#fitWeight * allocationScore(this.#profile.nodeResourcesFit.scoringStrategy, node, template);
    }
    if (this.#balanceWeight > 0) {
      const { resources } = this.#profile.nodeResourcesBalancedAllocation;
      score += this.#balanceWeight * balanceScore(resources, node, template);
    }
    this.scores[slot] = score;
  }

  /** Returns the status that the node would have without the `leaving` pods. */
  statusOf(node: NodeInfo, leaving: readonly PodInfo[] = []): number {
    if (!this.#isChecked) return nodeFitsStatus;
    const nominated = this.#cluster.nominatedBefore(this.#template.priority, node);
    const isFull = node.podCount - leaving.length + nominated.length + 1 > (node.allocatable.get("pods") ?? 0);
    let lacking: string[] | undefined;
    let isResolvable = true;
    for (const [name, amount] of this.#checked) {
      const capacity = node.allocatable.get(name) ?? 0;
      let free = capacity - (node.requested.get(name) ?? 0);
      for (const { template } of nominated) free -= template.requests.get(name) ?? 0;
      for (const { template } of leaving) free += template.requests.get(name) ?? 0;
      if (amount <= free) continue;
      (lacking ??= []).push(insufficientResourceReason(name));
      if (amount > capacity) isResolvable = false;
    }
    if (!isFull && !lacking) return nodeFitsStatus;
    const reasons = isFull ? ["Too many pods", ...(lacking ?? [])] : lacking!;
    return this.#statuses.codeOf("NodeResourcesFit", { reasons, isResolvable });
  }
}
