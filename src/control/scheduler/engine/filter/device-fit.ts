/**
 * Caches which nodes have suitable devices, for pods with identical claims. Updated when nodes change and when claims
 * are allocated or deallocated. Pure.
 */
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import { cannotAllocateReason } from "../../devices/allocator.ts";
import { resourceClaimsOf } from "../../devices/claims.ts";
import { dynamicResources } from "../../plugins/dynamic-resources.ts";
import type { Filter, FilterStatus, Score, Snapshot } from "../../plugins/plugin.ts";
import type { NodeInfo } from "../../state/node-info.ts";
import type { PodInfo } from "../../state/pod-template.ts";
import { NodeSlotTable } from "../index/slot-table.ts";
import type { NodeSlots } from "../index/slots.ts";
import { emptySlotStatus, nodeFitsStatus, type FilterStatuses } from "./filter-statuses.ts";

/**
 * Marks a node whose rejection reason includes the claim name. Claim names differ between pods, so the reason cannot be
 * cached and the plugin must be run for each pod.
 */
export const claimSpecificStatus = -2;

/**
 * Returns a key shared by all pods that can use the same table. Returns undefined if the pod has no claims, or if a
 * claim is already allocated, because its device locations are specific to that claim.
 */
export function deviceFitKey({ pod }: PodInfo, { devices }: Snapshot): string | undefined {
  const claims: readonly ResourceClaim[] = resourceClaimsOf(pod, devices);
  if (claims.length === 0 || claims.some(({ status }) => status?.allocation)) return undefined;
  return JSON.stringify(claims.map(({ spec }) => spec));
}

export class DeviceFit extends NodeSlotTable {
  /** Indexed by slot. `claimSpecificStatus` means that the plugin must be run. */
  statuses = new Int32Array(0);
  /** Indexed by slot. Scores differ only if requests have alternatives. */
  rawScores = new Int32Array(0);
  /** Slots whose status is an error. */
  readonly errorSlots = new Set<number>();
  readonly #snapshot: Snapshot;
  readonly #slots: NodeSlots;
  readonly #statuses: FilterStatuses;
  #filter: Filter | undefined;
  #score: Score | undefined;
  #mark = 0;

  constructor(snapshot: Snapshot, slots: NodeSlots, statuses: FilterStatuses) {
    super(slots, slots.nodeChanges);
    this.#snapshot = snapshot;
    this.#slots = slots;
    this.#statuses = statuses;
  }

  /** Updates the table using the claims of one of the pods that share it. */
  refreshFor(pod: PodInfo): void {
    const { cluster, devices } = this.#snapshot;
    this.#filter = dynamicResources.filter!(pod, this.#snapshot);
    this.#score = dynamicResources.score!(pod, this.#snapshot, []);
    const { names, mark } = devices.changesSince(this.#mark);
    this.#mark = mark;
    if (!names) this.forget();
    this.refresh();
    const changed = (names ?? []).flatMap((name) => cluster.node(name) ?? []);
    this.refreshOnly([...new Set(changed)].map((node) => this.#slots.slotOf(node)));
  }

  /** Maps raw scores to scores; undefined if all nodes score the same. */
  get normalize(): Score["normalize"] {
    return this.#score?.normalize;
  }

  protected allocate(length: number): void {
    this.statuses = new Int32Array(length).fill(emptySlotStatus);
    this.rawScores = new Int32Array(length);
    this.errorSlots.clear();
  }

  protected update(slot: number, info: NodeInfo | undefined): void {
    const status = info && this.#filter?.(info);
    if (status?.isError) this.errorSlots.add(slot);
    else this.errorSlots.delete(slot);
    this.statuses[slot] = info ? this.#codeOf(status) : emptySlotStatus;
    this.rawScores[slot] = (this.statuses[slot] === nodeFitsStatus && this.#score?.of(info!)) || 0;
  }

  #codeOf(status: FilterStatus | undefined): number {
    if (!status) return nodeFitsStatus;
    return status.reasons[0] === cannotAllocateReason
      ? this.#statuses.codeOf("DynamicResources", status)
      : claimSpecificStatus;
  }
}
