/**
 * The optimized scheduling engine. It chooses the same nodes and produces the same messages as `plain/plan.ts`, but
 * computes whatever pods and decisions share only once and updates it incrementally. A decision then takes a pass or
 * two over typed arrays. Pure.
 */
import { nodesWithFilesOf } from "../decision/kept-files.ts";
import type { SchedulingDecision, ScoredNode } from "../decision/decision.ts";
import {
  allNodesUnavailableMessage,
  noNodesMessage,
  fitErrorMessage,
  withPostFilterMessages,
} from "../decision/messages.ts";
import { findIdleResourceClaim } from "../devices/idle-claims.ts";
import { activePlugins, type Plugin, type Snapshot } from "../plugins/plugin.ts";
import type { PluginName } from "../configuration/profile.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { PodInfo, PodTemplate } from "../state/pod-template.ts";
import { fitCheckedRequests, isExtendedResourceName } from "../state/resources.ts";
import { DeviceFit, deviceFitKey } from "./filter/device-fit.ts";
import { TopologyDomainRules, filterByTopologyDomain } from "./filter/domain-checks.ts";
import { FeasibleNodes } from "./filter/feasible-nodes.ts";
import { FilterStatuses, emptySlotStatus, nodeFitsStatus, type PluginStatus } from "./filter/filter-statuses.ts";
import { NodeFit } from "./filter/node-fit.ts";
import { PreparedFilters, type NamedFilter } from "./filter/prepared-filters.ts";
import { ResourceFit } from "./filter/resource-fit.ts";
import type { ClusterIndex } from "./index/cluster-index.ts";
import { NodeNameOrder } from "./index/name-order.ts";
import { Preemptor, type PreemptorOptions } from "./preempt/preemptor.ts";
import { NodeScorer } from "./score/node-scorer.ts";
import { tableCache } from "./table-cache.ts";

/** An extended resource is rare if at most one in this many nodes has it. */
const rarity = 4;
/** Maximum cached tables of each kind. */
const tablesMax = 256;

const noFilters: readonly NamedFilter[] = [];

/** Status overrides by slot, for nodes whose nominated pods change the filter result. */
type NominatedStatuses = ReadonlyMap<number, number>;

/** The only nodes that can fit, and the plugins that narrowed the search to them. */
interface NarrowedNodes {
  readonly slots: readonly number[];
  readonly by: readonly PluginName[];
}

export class SchedulingEngine {
  readonly #snapshot: Snapshot;
  readonly #index: ClusterIndex;
  readonly #active: readonly Plugin[];
  /**
   * The active plugins that implement `gate`. The next two fields list the plugins that implement `refuseAll` and
   * `narrow`.
   */
  readonly #gating: readonly Plugin[];
  readonly #refusingAll: readonly Plugin[];
  readonly #narrowing: readonly Plugin[];
  /** This list and the next three group the active plugins by `Plugin.engine`. */
  readonly #perNode: readonly Plugin[];
  readonly #forVolumes: readonly Plugin[];
  readonly #forDevices: readonly Plugin[];
  readonly #others: readonly Plugin[];
  /** Plugins whose result for a node depends only on that node. */
  readonly #nodeOnly: ReadonlySet<PluginName>;
  readonly #statuses = new FilterStatuses();
  readonly #rules: TopologyDomainRules;
  readonly #order: NodeNameOrder;
  readonly #scorer: NodeScorer;
  readonly #preemptor: Preemptor;
  readonly #nodeFits = tableCache<string, NodeFit>({
    name: "scheduler-node-fits",
    tablesMax,
    bytesPerNode: 8,
    nodes: () => this.#index.slots.capacity,
  });
  readonly #resourceFits = tableCache<string, ResourceFit>({
    name: "scheduler-resource-fits",
    tablesMax,
    bytesPerNode: 8,
    nodes: () => this.#index.slots.capacity,
  });
  readonly #deviceFits = tableCache<string, DeviceFit>({
    name: "scheduler-device-fits",
    tablesMax,
    bytesPerNode: 8,
    nodes: () => this.#index.slots.capacity,
  });
  readonly #context: ConstructorParameters<typeof PreparedFilters>[2];
  readonly #feasible = new FeasibleNodes();
  #statusBySlot = new Int32Array(0);
  /** The slot where `#findEnough` starts its next search. */
  #searchFrom = 0;
  /** The latest rejection per template. It applies to all of the template's pods until the cluster changes. */
  readonly #refusals = new WeakMap<PodTemplate, { readonly version: number; readonly refusal: SchedulingDecision }>();

  constructor(snapshot: Snapshot, index: ClusterIndex) {
    this.#snapshot = snapshot;
    this.#index = index;
    const active = activePlugins(snapshot);
    this.#active = active;
    this.#gating = active.filter((each) => each.gate);
    this.#refusingAll = active.filter((each) => each.refuseAll);
    this.#narrowing = active.filter((each) => each.narrow);
    this.#perNode = active.filter((each) => each.engine?.filter === "perNode");
    this.#forVolumes = active.filter((each) => each.engine?.filter === "volumes");
    this.#forDevices = active.filter((each) => each.engine?.filter === "devices");
    this.#others = active.filter((each) => !each.engine?.filter && (each.filter ?? each.refuseAll ?? each.narrow));
    this.#nodeOnly = new Set(active.filter((each) => each.dependsOnNodeOnly).map((each) => each.name));
    this.#rules = new TopologyDomainRules(index, snapshot, this.#statuses);
    this.#order = new NodeNameOrder(snapshot.cluster, index.slots);
    this.#scorer = new NodeScorer(snapshot, index, { rules: this.#rules, order: this.#order });
    this.#preemptor = new Preemptor(snapshot, index, this.#statuses, (pod, node) => this.statusAt(pod, node));
    const reasons = ["node(s) didn't have free ports for the requested pod ports"];
    const portsTaken = this.#statuses.codeOf("NodePorts", { reasons, isResolvable: true });
    this.#context = { snapshot, index, statuses: this.#statuses, rules: this.#rules, portsTaken };
  }

  /** Picks a node for the pod, or explains why there is none. `seed` is 32 random bits for breaking ties. */
  decide(pod: PodInfo, { seed }: { readonly seed: number }): SchedulingDecision {
    for (const { name, gate } of this.#gating) {
      const message = gate?.(pod);
      if (message !== undefined) return { type: "gated", message, refusedBy: new Set([name]) };
    }
    const { cluster } = this.#snapshot;
    if (cluster.nodes.length === 0) {
      return {
        type: "unschedulable",
        message: noNodesMessage,
        refusedBy: new Set(this.#active.map((each) => each.name)),
      };
    }
    const isLikeTemplate = !pod.hasOwnNeeds && this.#others.length === 0 && !cluster.nominatedNode(pod.uid);
    const known = isLikeTemplate ? this.#refusals.get(pod.template) : undefined;
    if (known?.version === this.#index.version) return known.refusal;
    const decision = cluster.withoutNomination(pod, (nominated) => this.#decideAmongNodes(pod, nominated, seed));
    if (isLikeTemplate && decision.type === "unschedulable" && !decision.preemption) {
      this.#refusals.set(pod.template, { version: this.#index.version, refusal: decision });
    }
    return decision;
  }

  #decideAmongNodes(pod: PodInfo, nominated: NodeInfo | undefined, seed: number): SchedulingDecision {
    const { slots } = this.#index;
    this.#order.refresh();
    for (const { name, refuseAll } of this.#refusingAll) {
      const reason = refuseAll?.(pod, this.#snapshot);
      if (reason !== undefined) return this.#refuseEverywhere(pod, { plugin: name, reason, nominated, seed });
    }
    const narrowed = this.#narrowedNodes(pod);
    // Regardless of scores, a pod goes to the node where it preempted others, or that has its files, if it fits.
    for (const node of [nominated, ...nodesWithFilesOf(pod, this.#snapshot.cluster)]) {
      const isAllowed = node?.node && (!narrowed || narrowed.slots.includes(slots.slotOf(node)));
      if (isAllowed && this.fits(pod, node)) return { type: "bind", nodeName: node.name };
    }
    const withNominated = this.#nominatedStatuses(pod);
    const few = narrowed?.slots ?? (withNominated ? undefined : this.#nodesWithRareResource(pod));
    const filters = this.#prepare(pod, few, narrowed?.slots.length === 1);
    const quick = withNominated || few ? undefined : this.#quickBest(filters, seed);
    if (quick !== undefined) return { type: "bind", nodeName: slots.at(quick)!.name };
    const feasible = this.#filter(filters, withNominated, few);
    const error = this.#firstError(filters, withNominated, few);
    if (error) return this.#refuseEverywhere(pod, { plugin: error.plugin, reason: error.reasons[0]!, nominated, seed });
    if (feasible.count === 0) {
      const complete = few && !narrowed ? this.#prepare(pod) : filters;
      return this.#refuse(complete, { withNominated, narrowed, nominated, seed });
    }
    if (feasible.count === 1) return { type: "bind", nodeName: slots.at(feasible.slots[0]!)!.name };
    const totals = this.#scorer.score(pod, feasible, filters.tables);
    return { type: "bind", nodeName: slots.at(this.#scorer.best(feasible, totals, seed))!.name };
  }

  #quickBest({ pod, tables, areInTables }: PreparedFilters, seed: number): number | undefined {
    if (!areInTables || enoughNodes(this.#snapshot) < this.#index.slots.end) return undefined;
    return this.#scorer.quickBest(pod, tables, seed);
  }

  /** Returns all feasible nodes with their scores, for extenders. */
  candidates(pod: PodInfo): readonly ScoredNode[] {
    const { slots } = this.#index;
    return this.#snapshot.cluster.withoutNomination(pod, () => {
      this.#order.refresh();
      const narrowed = this.#narrowedNodes(pod);
      const withNominated = this.#nominatedStatuses(pod);
      const filters = this.#prepare(pod);
      const feasible = this.#filter(filters, withNominated, narrowed?.slots);
      const totals = this.#scorer.score(pod, feasible, filters.tables);
      return Array.from({ length: feasible.count }, (_, at) => {
        return { nodeName: slots.at(feasible.slots[at]!)!.name, score: totals[at]! };
      });
    });
  }

  /**
   * Reports whether an event on one node may have made a rejected pod schedulable. If every plugin that rejected the
   * pod depends only on individual nodes, the pod must now fit on this node or be able to preempt there.
   */
  mayFitAfterEvent(pod: PodInfo, node: NodeInfo, refusedBy: ReadonlySet<PluginName>): boolean {
    for (const plugin of refusedBy) if (!this.#nodeOnly.has(plugin)) return true;
    if (!node.node) return false;
    const status = this.#snapshot.cluster.withoutNomination(pod, () => this.statusAt(pod, node));
    // If a different plugin rejects the pod now, for example because a new node has a taint, retry the pod anyway. The
    // failed attempt records that plugin, so that its events also trigger later retries.
    if (status === nodeFitsStatus || !refusedBy.has(this.#statuses.get(status).plugin)) return true;
    for (const { template } of node.pods) if (template.priority < pod.template.priority) return true;
    return false;
  }

  /** Call this after disruption budgets change. */
  forgetBudgets(): void {
    this.#preemptor.forgetBudgets();
  }

  fits(pod: PodInfo, node: NodeInfo): boolean {
    return this.statusAt(pod, node) === nodeFitsStatus;
  }

  /** Returns the filter status of one node. The pod must fit both with and without the node's nominated pods. */
  statusAt(pod: PodInfo, node: NodeInfo): number {
    const { cluster } = this.#snapshot;
    const { priority } = pod.template;
    const slot = this.#index.slots.slotOf(node);
    const ask = () => this.#prepare(pod).statusAt(slot);
    const hasNominated = cluster.hasNominations && cluster.nominatedBefore(priority, node).length > 0;
    return (hasNominated ? cluster.afterNominated(priority, node, ask) : nodeFitsStatus) || ask();
  }

  /** `few` lists the only slots that the caller will check, if known. */
  #prepare(pod: PodInfo, few?: readonly number[], isPinned = false): PreparedFilters {
    const { template } = pod;
    const snapshot = this.#snapshot;
    const { slots } = this.#index;
    const createFit = () => new NodeFit(pod, this.#perNode, { snapshot, slots, statuses: this.#statuses });
    const nodeFit = isPinned ? createFit() : this.#nodeFits.getOrCreate(template.nodesKey, createFit);
    const resourceFit = this.#resourceFits.getOrCreate(template.requestsKey, () => {
      return new ResourceFit(template, snapshot.cluster, snapshot.profile, slots, this.#statuses);
    });
    if (!isPinned) nodeFit.refresh();
    if (few) resourceFit.refreshOnly(few);
    else resourceFit.refresh();
    const deviceFilters = pod.hasOwnNeeds ? this.#filtersOf(this.#forDevices, pod) : noFilters;
    const tables = {
      isPinned,
      nodeFit,
      resourceFit,
      volumeFilters: pod.hasOwnNeeds ? this.#filtersOf(this.#forVolumes, pod) : noFilters,
      domainChecks: this.#rules.checksOf(template),
      deviceFilters,
      deviceFit: deviceFilters.length > 0 && !few ? this.#deviceFitOf(pod) : undefined,
      otherFilters: this.#others.length > 0 ? this.#filtersOf(this.#others, pod) : noFilters,
    };
    return new PreparedFilters(pod, tables, this.#context);
  }

  #deviceFitOf(pod: PodInfo): DeviceFit | undefined {
    const key = deviceFitKey(pod, this.#snapshot);
    if (key === undefined) return undefined;
    const deviceFit = this.#deviceFits.getOrCreate(key, () => {
      return new DeviceFit(this.#snapshot, this.#index.slots, this.#statuses);
    });
    deviceFit.refreshFor(pod);
    return deviceFit;
  }

  #filtersOf(plugins: readonly Plugin[], pod: PodInfo): readonly NamedFilter[] {
    return plugins.flatMap(({ name: plugin, filter }) => {
      const prepared = filter?.(pod, this.#snapshot);
      return prepared ? [{ plugin, filter: prepared }] : [];
    });
  }

  /** Returns the nodes that the pod is restricted to by name, if any. Most DaemonSet pods name exactly one. */
  #narrowedNodes(pod: PodInfo): NarrowedNodes | undefined {
    const { cluster } = this.#snapshot;
    let names: ReadonlySet<string> | undefined;
    const by: PluginName[] = [];
    for (const { name, narrow } of this.#narrowing) {
      const narrowed = narrow?.(pod, this.#snapshot);
      if (!narrowed) continue;
      by.push(name);
      names = names ? names.intersection(narrowed) : narrowed;
    }
    if (!names) return undefined;
    const nodes = [...names].flatMap((name) => cluster.node(name) ?? []);
    return { slots: nodes.map((node) => this.#index.slots.slotOf(node)), by };
  }

  /**
   * Rechecks each node that has nominated pods as if those pods were running there. This is needed only if they can
   * affect more than resources, because `ResourceFit` already counts them.
   */
  #nominatedStatuses(pod: PodInfo): NominatedStatuses | undefined {
    const { cluster } = this.#snapshot;
    if (!cluster.hasNominations) return undefined;
    const { priority } = pod.template;
    const filters = this.#prepare(pod);
    const statuses = new Map<number, number>();
    for (const node of [...cluster.nominatedNodes]) {
      const nominated = cluster.nominatedBefore(priority, node);
      const canMatter =
        !filters.areAboutNodeAndResources || nominated.some(({ template }) => template.terms.antiAffinity.length > 0);
      if (!node.node || nominated.length === 0 || !canMatter) continue;
      const status = filters.canCompute(nominated) ? filters.statusWithout(node) : this.statusAt(pod, node);
      statuses.set(this.#index.slots.slotOf(node), status);
    }
    return statuses.size > 0 ? statuses : undefined;
  }

  /** Returns the nodes that have the rarest extended resource that the pod requests. No other node can fit. */
  #nodesWithRareResource({ template }: PodInfo): readonly number[] | undefined {
    const { cluster, profile } = this.#snapshot;
    if (template.extendedResources.length === 0 || !profile.filters.has("NodeResourcesFit")) return undefined;
    let fewest: ReadonlySet<NodeInfo> | undefined;
    for (const [name] of fitCheckedRequests(template.requests, profile.nodeResourcesFit)) {
      const nodes = isExtendedResourceName(name) ? cluster.nodesWithResource(name) : undefined;
      if (nodes && (!fewest || nodes.size < fewest.size)) fewest = nodes;
    }
    // If the resource is common, scanning the table of all nodes is faster.
    if (!fewest || fewest.size * rarity > cluster.nodes.length) return undefined;
    return [...fewest].map((node) => this.#index.slots.slotOf(node));
  }

  #filter(
    filters: PreparedFilters,
    withNominated: NominatedStatuses | undefined,
    few: readonly number[] | undefined,
  ): FeasibleNodes {
    const { capacity, end } = this.#index.slots;
    const feasible = this.#feasible;
    feasible.reset(capacity);
    if (few || withNominated) {
      for (const slot of few ?? this.#order.slots) {
        if ((withNominated?.get(slot) ?? filters.statusAt(slot)) === nodeFitsStatus) feasible.add(slot);
      }
      return feasible;
    }
    const enough = enoughNodes(this.#snapshot);
    if (enough < end) return this.#findEnough(filters, enough);
    const { nodeFit, resourceFit, volumeFilters, domainChecks, deviceFilters, deviceFit, otherFilters } =
      filters.tables;
    const nodeStatuses = nodeFit.statuses;
    const resourceStatuses = resourceFit.statuses;
    const { hasPorts } = filters;
    const hasVolumes = volumeFilters.length > 0;
    const { slots } = feasible;
    const { slots: ordered } = this.#order;
    let count = 0;
    for (let at = 0; at < ordered.length; at++) {
      const slot = ordered[at]!;
      if (nodeStatuses[slot] !== nodeFitsStatus || resourceStatuses[slot] !== nodeFitsStatus) continue;
      if (hasPorts && filters.arePortsTaken(slot)) continue;
      if (!hasVolumes || filters.statusBy(volumeFilters, slot) === nodeFitsStatus) slots[count++] = slot;
    }
    feasible.count = count;
    for (const check of domainChecks) filterByTopologyDomain(feasible, check);
    if (deviceFit) feasible.keep((slot) => deviceFit.statuses[slot] === nodeFitsStatus);
    else if (deviceFilters.length > 0)
      feasible.keep((slot) => filters.statusBy(deviceFilters, slot) === nodeFitsStatus);
    if (otherFilters.length > 0) feasible.keep((slot) => filters.statusBy(otherFilters, slot) === nodeFitsStatus);
    return feasible;
  }

  /** Resumes where the last search ended, so that all nodes are eventually considered. */
  #findEnough(filters: PreparedFilters, enough: number): FeasibleNodes {
    const { end } = this.#index.slots;
    const feasible = this.#feasible;
    let asked = 0;
    for (; asked < end && feasible.count < enough; asked++) {
      const slot = (this.#searchFrom + asked) % end;
      if (filters.statusAt(slot) === nodeFitsStatus) feasible.add(slot);
    }
    this.#searchFrom = (this.#searchFrom + asked) % end;
    return feasible;
  }

  /** Call this after filtering. It rechecks the nodes only if filtering produced an error. */
  #firstError(
    filters: PreparedFilters,
    withNominated: NominatedStatuses | undefined,
    few: readonly number[] | undefined,
  ): PluginStatus | undefined {
    const { deviceFilters, deviceFit } = filters.tables;
    const mayHaveError = deviceFit
      ? deviceFit.errorSlots.size > 0
      : deviceFilters.length > 0 && this.#statuses.hasErrors;
    if (!mayHaveError) return undefined;
    const suspects = deviceFit?.errorSlots ?? (few && new Set(few));
    for (const slot of this.#order.slots) {
      if (suspects && !suspects.has(slot)) continue;
      const status = this.#statuses.get(withNominated?.get(slot) ?? filters.statusAt(slot));
      if (status.isError) return status;
    }
    return undefined;
  }

  #refuseEverywhere(
    pod: PodInfo,
    options: Pick<PreemptorOptions, "nominated" | "seed"> & { readonly plugin: PluginName; readonly reason: string },
  ): SchedulingDecision {
    const { plugin, reason, nominated, seed } = options;
    const message = allNodesUnavailableMessage(this.#snapshot.cluster.nodes.length, reason);
    const refused = { message, refusedBy: new Set([plugin]) };
    return this.#preempt(pod, refused, { statuses: this.#noStatuses(), nominated, seed });
  }

  /** Rechecks all nodes to collect their rejection reasons. */
  #refuse(
    filters: PreparedFilters,
    options: {
      readonly withNominated: NominatedStatuses | undefined;
      readonly narrowed: NarrowedNodes | undefined;
      readonly nominated: NodeInfo | undefined;
      readonly seed: number;
    },
  ): SchedulingDecision {
    const { withNominated, narrowed } = options;
    const { nodes } = this.#snapshot.cluster;
    const statuses = this.#noStatuses();
    const { end } = this.#index.slots;
    const ask = (slot: number) => {
      statuses[slot] = withNominated?.get(slot) ?? filters.statusAt(slot);
    };
    if (narrowed) narrowed.slots.forEach(ask);
    else for (let slot = 0; slot < end; slot++) ask(slot);
    const counts = new Int32Array(this.#statuses.size);
    for (let slot = 0; slot < end; slot++) if (statuses[slot] !== emptySlotStatus) counts[statuses[slot]!]! += 1;
    const reasons = new Map<string, number>();
    const refusedBy = new Set<PluginName>();
    for (const [code, count] of counts.entries()) {
      if (count === 0) continue;
      const { plugin, reasons: texts } = this.#statuses.get(code);
      refusedBy.add(plugin);
      for (const text of texts) reasons.set(text, (reasons.get(text) ?? 0) + count);
    }
    if (narrowed && nodes.length > narrowed.slots.length) {
      reasons.set(`node(s) didn't satisfy plugin(s) [${narrowed.by.join(" ")}]`, nodes.length - narrowed.slots.length);
      for (const plugin of narrowed.by) refusedBy.add(plugin);
    }
    const refused = { message: fitErrorMessage(nodes.length, reasons), refusedBy };
    const isAboutResources = filters.areAboutNodeAndResources && !withNominated;
    return this.#preempt(filters.pod, refused, { ...options, statuses, filters, isAboutResources });
  }

  /** Returns an array by slot, filled with `emptySlotStatus`. It is valid until the next call. */
  #noStatuses(): Int32Array {
    const { capacity } = this.#index.slots;
    if (this.#statusBySlot.length < capacity) this.#statusBySlot = new Int32Array(capacity);
    return this.#statusBySlot.fill(emptySlotStatus);
  }

  /** Runs the PostFilter steps, claim deallocation and preemption, for a pod that fits on no node. */
  #preempt(
    pod: PodInfo,
    refused: { readonly message: string; readonly refusedBy: ReadonlySet<PluginName> },
    options: PreemptorOptions,
  ): SchedulingDecision {
    const { notes, ...claim } = findIdleResourceClaim(pod, refused.refusedBy, this.#snapshot);
    const canPreempt = this.#snapshot.profile.filters.has("DefaultPreemption");
    const result = canPreempt ? this.#preemptor.preempt(pod, options) : undefined;
    if (typeof result === "object") return { type: "unschedulable", ...refused, ...claim, preemption: result };
    const message = withPostFilterMessages(refused.message, result === undefined ? notes : [...notes, result]);
    return { type: "unschedulable", ...refused, ...claim, message };
  }
}

/** Upstream's minimum number of feasible nodes to find. */
const enoughMin = 100;

function enoughNodes({ cluster, profile: { percentageOfNodesToScore: percentage = 0 } }: Snapshot): number {
  if (percentage === 0 || percentage === 100) return Number.POSITIVE_INFINITY;
  return Math.max(enoughMin, Math.floor((cluster.nodes.length * percentage) / 100));
}
