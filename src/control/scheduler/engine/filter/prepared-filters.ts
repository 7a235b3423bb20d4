/** All plugins' filters, prepared for one pod. Valid until the cluster changes. Pure. */
import type { Filter, Snapshot } from "../../plugins/plugin.ts";
import type { PluginName } from "../../configuration/profile.ts";
import { isPortTaken, type NodeInfo } from "../../state/node-info.ts";
import type { PodInfo } from "../../state/pod-template.ts";
import type { ClusterIndex } from "../index/cluster-index.ts";
import type { PodPlacementChanges } from "../index/pod-counts.ts";
import type { NodeSlots } from "../index/slots.ts";
import { TopologyDomainSimulation } from "../preempt/domain-simulation.ts";
import { claimSpecificStatus, type DeviceFit } from "./device-fit.ts";
import { topologyFilterStatusAt, type TopologyDomainCheck, type TopologyDomainRules } from "./domain-checks.ts";
import { nodeFitsStatus, type FilterStatuses } from "./filter-statuses.ts";
import type { NodeFit } from "./node-fit.ts";
import type { ResourceFit } from "./resource-fit.ts";

export interface NamedFilter {
  readonly plugin: PluginName;
  readonly filter: Filter;
}

/** Listed in evaluation order, except that NodePorts and then `resourceFit` follow `nodeFit`. */
export interface FilterTables {
  /** The pod names its only possible node, so the `nodeFit` table is not populated. */
  readonly isPinned: boolean;
  readonly nodeFit: NodeFit;
  readonly resourceFit: ResourceFit;
  readonly volumeFilters: readonly NamedFilter[];
  readonly domainChecks: readonly TopologyDomainCheck[];
  readonly deviceFilters: readonly NamedFilter[];
  /** Cached results of `deviceFilters`, if many pods can share them. */
  readonly deviceFit: DeviceFit | undefined;
  /** Filters that the engine has no optimization for. See `Plugin.engine`. */
  readonly otherFilters: readonly NamedFilter[];
}

const noPods: readonly PodInfo[] = [];

/** Statuses are `FilterStatuses` codes. */
export class PreparedFilters {
  readonly pod: PodInfo;
  readonly tables: FilterTables;
  readonly hasPorts: boolean;
  readonly #snapshot: Snapshot;
  readonly #index: ClusterIndex;
  readonly #slots: NodeSlots;
  readonly #statuses: FilterStatuses;
  readonly #rules: TopologyDomainRules;
  readonly #portsTaken: number;
  #whatIfs: readonly TopologyDomainSimulation[] | undefined;

  constructor(
    pod: PodInfo,
    tables: FilterTables,
    context: {
      readonly snapshot: Snapshot;
      readonly index: ClusterIndex;
      readonly statuses: FilterStatuses;
      readonly rules: TopologyDomainRules;
      readonly portsTaken: number;
    },
  ) {
    this.pod = pod;
    this.tables = tables;
    this.#snapshot = context.snapshot;
    this.#index = context.index;
    this.#slots = context.index.slots;
    this.#statuses = context.statuses;
    this.#rules = context.rules;
    this.#portsTaken = context.portsTaken;
    this.hasPorts = pod.template.hostPorts.length > 0 && context.snapshot.profile.filters.has("NodePorts");
  }

  /** True if only `nodeFit` and `resourceFit` apply to this pod. */
  get areAboutNodeAndResources(): boolean {
    return this.areInTables && this.tables.domainChecks.length === 0;
  }

  /** True if the tables alone decide, so no plugin needs to run. */
  get areInTables(): boolean {
    const { volumeFilters, deviceFilters, otherFilters } = this.tables;
    return !this.hasPorts && volumeFilters.length + deviceFilters.length + otherFilters.length === 0;
  }

  statusAt(slot: number): number {
    const status = this.#nodeStatusAt(slot);
    if (status !== nodeFitsStatus) return status;
    if (this.hasPorts && this.arePortsTaken(slot)) return this.#portsTaken;
    const resources = this.tables.resourceFit.statuses[slot]!;
    return resources === nodeFitsStatus ? this.statusAfterResourcesAt(slot) : resources;
  }

  /** Returns the status according to the filters that come after resources. */
  statusAfterResourcesAt(slot: number): number {
    const { volumeFilters, domainChecks, otherFilters } = this.tables;
    const status = volumeFilters.length > 0 ? this.statusBy(volumeFilters, slot) : nodeFitsStatus;
    if (status !== nodeFitsStatus) return status;
    for (const check of domainChecks) {
      const status = topologyFilterStatusAt(check, slot);
      if (status !== nodeFitsStatus) return status;
    }
    return this.#deviceStatusAt(slot) || (otherFilters.length > 0 ? this.statusBy(otherFilters, slot) : nodeFitsStatus);
  }

  #deviceStatusAt(slot: number): number {
    const { deviceFilters, deviceFit } = this.tables;
    if (deviceFilters.length === 0) return nodeFitsStatus;
    const known = deviceFit?.statuses[slot] ?? claimSpecificStatus;
    return known === claimSpecificStatus ? this.statusBy(deviceFilters, slot) : Math.max(nodeFitsStatus, known);
  }

  #nodeStatusAt(slot: number): number {
    const { isPinned, nodeFit } = this.tables;
    return isPinned ? nodeFit.statusOf(this.#slots.at(slot)!) : nodeFit.statuses[slot]!;
  }

  statusBy(filters: readonly NamedFilter[], slot: number): number {
    for (const { plugin, filter } of filters) {
      const status = filter(this.#slots.at(slot)!);
      if (status) return this.#statuses.codeOf(plugin, status);
    }
    return nodeFitsStatus;
  }

  arePortsTaken(slot: number): boolean {
    const node = this.#slots.at(slot)!;
    return this.pod.template.hostPorts.some((each) => node.hasConflict(each));
  }

  /**
   * Marks with 1 the nodes where adding nominated pods or removing lower-priority pods affects more than resources.
   * Preemption must examine each of them individually.
   */
  nodesToExamine(): Uint8Array {
    const marks = new Uint8Array(this.#slots.end);
    if (this.tables.otherFilters.length > 0) return marks.fill(1);
    const { cluster } = this.#snapshot;
    const { priority } = this.pod.template;
    for (const whatIf of this.#domainWhatIfs) whatIf.markAffected(marks, priority, this.#index);
    for (const node of cluster.nominatedNodes) {
      if (cluster.nominatedBefore(priority, node).length > 0) marks[this.#slots.slotOf(node)] = 1;
    }
    const hasVolumes = this.tables.volumeFilters.length > 0;
    for (let slot = 0; slot < marks.length && (this.hasPorts || hasVolumes); slot++) {
      const node = this.#slots.at(slot);
      if (!node) continue;
      if (this.hasPorts && this.arePortsTaken(slot)) marks[slot] = 1;
      if (hasVolumes && !this.canCompute(node.pods)) marks[slot] = 1;
    }
    return marks;
  }

  /**
   * Returns the inputs of `statusWithout` other than the node and its pods, assuming that only resources and domains
   * matter.
   */
  domainStateAt(slot: number): readonly number[] {
    const state: number[] = [];
    for (const whatIf of this.#domainWhatIfs) whatIf.addState(slot, state);
    return state;
  }

  /**
   * Reports whether `statusWithout` is accurate when these pods are added or removed. It does not account for their
   * volumes.
   */
  canCompute(pods: readonly PodInfo[]): boolean {
    const { volumeFilters, otherFilters } = this.tables;
    return otherFilters.length === 0 && (volumeFilters.length === 0 || !pods.some((each) => each.hasOwnNeeds));
  }

  /**
   * Returns the status that the node would have without the `leaving` pods. As always, the pod must fit both with and
   * without the node's nominated pods. Equivalent to moving the pods in `ClusterState`, but much faster.
   */
  statusWithout(node: NodeInfo, leaving: readonly PodInfo[] = noPods): number {
    const status = this.#nodeStatusAt(this.#slots.slotOf(node));
    if (status !== nodeFitsStatus) return status;
    const coming = this.#snapshot.cluster.nominatedBefore(this.pod.template.priority, node);
    return (
      (coming.length > 0 ? this.#statusAfter(node, { leaving, coming }) : nodeFitsStatus) ||
      this.#statusAfter(node, { leaving, coming: noPods })
    );
  }

  #statusAfter(node: NodeInfo, moves: PodPlacementChanges): number {
    const { leaving, coming } = moves;
    const { resourceFit, volumeFilters } = this.tables;
    const { template } = this.pod;
    if (this.hasPorts) {
      const remaining = [...node.pods, ...coming].filter((each) => !leaving.includes(each));
      if (template.hostPorts.some((each) => isPortTaken(each, remaining))) return this.#portsTaken;
    }
    const slot = this.#slots.slotOf(node);
    // Both branches already count the nominated pods.
    const resources = leaving.length === 0 ? resourceFit.statuses[slot]! : resourceFit.statusOf(node, leaving);
    const status = resources || this.statusBy(volumeFilters, slot);
    if (status !== nodeFitsStatus) return status;
    for (const whatIf of this.#domainWhatIfs) {
      const status = whatIf.statusAt(slot, moves);
      if (status !== nodeFitsStatus) return status;
    }
    return this.#rules.statusAfterComing(node, template, coming) || this.#deviceStatusAt(slot);
  }

  get #domainWhatIfs(): readonly TopologyDomainSimulation[] {
    return (this.#whatIfs ??= this.tables.domainChecks.map((each) => new TopologyDomainSimulation(each)));
  }
}
