/**
 * Caches per-node results for pods with the same node selector, node affinity and tolerations. They do not depend on
 * placed pods, so an entry changes only when its Node does. Pure.
 */
import { isTolerated } from "#api/index.ts";
import { nodeAffinity } from "../../plugins/node-affinity.ts";
import type { Filter, Plugin, Score, Snapshot } from "../../plugins/plugin.ts";
import type { PluginName } from "../../configuration/profile.ts";
import type { NodeInfo } from "../../state/node-info.ts";
import type { PodInfo } from "../../state/pod-template.ts";
import { NodeSlotTable } from "../index/slot-table.ts";
import type { NodeSlots } from "../index/slots.ts";
import { emptySlotStatus, nodeFitsStatus, type FilterStatuses } from "./filter-statuses.ts";

export class NodeFit extends NodeSlotTable {
  /** Indexed by slot. */
  statuses = new Int32Array(0);
  /**
   * Raw scores by slot: the number of untolerated PreferNoSchedule taints, and (`preferences`) the total weight of
   * matching preferred node affinity terms.
   */
  softTaints = new Int32Array(0);
  preferences = new Int32Array(0);
  readonly hasPreferences: boolean;
  /** Number of nodes with untolerated PreferNoSchedule taints. */
  #taintedCount = 0;
  readonly #filters: readonly { readonly plugin: PluginName; readonly filter: Filter }[];
  readonly #preference: Score | undefined;
  readonly #tolerations: PodInfo["template"]["tolerations"];
  readonly #statuses: FilterStatuses;

  /** `plugins` lists the active plugins whose filters depend only on the Node object. */
  constructor(
    pod: PodInfo,
    plugins: readonly Plugin[],
    {
      snapshot,
      slots,
      statuses,
    }: { readonly snapshot: Snapshot; readonly slots: NodeSlots; readonly statuses: FilterStatuses },
  ) {
    super(slots, slots.nodeChanges);
    this.#statuses = statuses;
    this.#tolerations = pod.template.tolerations;
    this.#filters = plugins.flatMap(({ name: plugin, filter }) => {
      const prepared = filter?.(pod, snapshot);
      return prepared ? [{ plugin, filter: prepared }] : [];
    });
    this.#preference = nodeAffinity.score?.(pod, snapshot, []);
    this.hasPreferences = this.#preference !== undefined;
  }

  get hasSoftTaints(): boolean {
    return this.#taintedCount > 0;
  }

  /** Runs the filters on one node, bypassing the table. */
  statusOf(info: NodeInfo): number {
    for (const { plugin, filter } of this.#filters) {
      const status = filter(info);
      if (status) return this.#statuses.codeOf(plugin, status);
    }
    return nodeFitsStatus;
  }

  protected allocate(length: number): void {
    this.statuses = new Int32Array(length).fill(emptySlotStatus);
    this.softTaints = new Int32Array(length);
    this.preferences = new Int32Array(this.hasPreferences ? length : 0);
    this.#taintedCount = 0;
  }

  protected update(slot: number, info: NodeInfo | undefined): void {
    this.statuses[slot] = info ? this.statusOf(info) : emptySlotStatus;
    const before = this.softTaints[slot]!;
    const after = info ? this.#countSoftTaints(info) : 0;
    this.softTaints[slot] = after;
    this.#taintedCount += Math.sign(after) - Math.sign(before);
    if (this.#preference) this.preferences[slot] = info ? this.#preference.of(info) : 0;
  }

  #countSoftTaints({ node }: NodeInfo): number {
    let count = 0;
    for (const taint of node?.spec?.taints ?? []) {
      if (taint.effect === "PreferNoSchedule" && !isTolerated(this.#tolerations, taint)) count += 1;
    }
    return count;
  }
}
