/** Scores the feasible nodes and picks the best. Pure. */
import { hasResourceClaims } from "#api/index.ts";
import { tieBreakIndex } from "../../decision/tie-break.ts";
import { dynamicResources } from "../../plugins/dynamic-resources.ts";
import { nodeScoreMax, type Plugin, type Snapshot } from "../../plugins/plugin.ts";
import type { PluginName } from "../../configuration/profile.ts";
import { noSpreadConstraints } from "../../plugins/spread-constraints.ts";
import type { PodInfo, PodTemplate } from "../../state/pod-template.ts";
import type { DeviceFit } from "../filter/device-fit.ts";
import type { TopologyDomainRules } from "../filter/domain-checks.ts";
import type { FeasibleNodes } from "../filter/feasible-nodes.ts";
import type { NodeFit } from "../filter/node-fit.ts";
import type { FilterTables } from "../filter/prepared-filters.ts";
import type { ResourceFit } from "../filter/resource-fit.ts";
import type { ClusterIndex } from "../index/cluster-index.ts";
import type { NodeNameOrder } from "../index/name-order.ts";
import { TopScoringNodeClasses } from "./top-scoring-node-classes.ts";
import { TopScoringNodes } from "./top-scoring-nodes.ts";
import { affinityScore, TopologyDomainScores, spreadScore, unscored, type ScoreBounds } from "./domain-scores.ts";
import { ImageScores } from "./image-scores.ts";
import { tableCache } from "../table-cache.ts";

/** Maximum cached tables of each kind. */
const tablesMax = 256;

export class NodeScorer {
  readonly #snapshot: Snapshot;
  readonly #index: ClusterIndex;
  readonly #domains: TopologyDomainScores;
  readonly #rules: TopologyDomainRules;
  readonly #order: NodeNameOrder;
  readonly #bestNodes = new WeakMap<ResourceFit, WeakMap<NodeFit, TopScoringNodes>>();
  readonly #bestNodeClasses = tableCache<PodTemplate, TopScoringNodeClasses>({
    name: "scheduler-node-classes",
    tablesMax,
    bytesPerNode: 10,
    nodes: () => this.#index.slots.capacity,
  });
  readonly #images = tableCache<string, ImageScores>({
    name: "scheduler-image-scores",
    tablesMax,
    bytesPerNode: 4,
    nodes: () => this.#index.slots.capacity,
  });
  readonly #weights: Readonly<Record<"taints" | "nodes" | "affinity" | "spread" | "images" | "devices", number>>;
  /** Plugins whose scores the engine does not compute itself. See `Plugin.engine`. */
  readonly #otherPlugins: readonly Plugin[];
  /** Used instead of `#otherPlugins` for pods with PVCs. */
  readonly #pluginsWithVolumes: readonly Plugin[];
  /** Indexed by position among the feasible nodes. */
  #totals = new Float64Array(0);
  #raw = new Float64Array(0);
  /** Name-order positions of the nodes tied for the highest score. */
  #equals = new Int32Array(0);

  constructor(
    snapshot: Snapshot,
    index: ClusterIndex,
    { rules, order }: { readonly rules: TopologyDomainRules; readonly order: NodeNameOrder },
  ) {
    this.#rules = rules;
    this.#order = order;
    this.#snapshot = snapshot;
    this.#index = index;
    this.#domains = new TopologyDomainScores(index, rules, snapshot);
    const weight = (plugin: PluginName) => snapshot.profile.weights.get(plugin) ?? 0;
    this.#weights = {
      taints: weight("TaintToleration"),
      nodes: weight("NodeAffinity"),
      affinity: weight("InterPodAffinity"),
      spread: weight("PodTopologySpread"),
      images: weight("ImageLocality"),
      devices: weight("DynamicResources"),
    };
    const scoring = snapshot.plugins.filter((each) => each.score && weight(each.name) > 0);
    this.#otherPlugins = scoring.filter((each) => !each.engine?.score);
    this.#pluginsWithVolumes = scoring.filter((each) => each.engine?.score !== "computed");
  }

  /**
   * Returns the total scores by position, minus a constant common to all nodes. The array is valid until the next call.
   */
  score(
    pod: PodInfo,
    feasible: FeasibleNodes,
    { nodeFit, resourceFit, deviceFit }: Pick<FilterTables, "nodeFit" | "resourceFit" | "deviceFit">,
  ): Float64Array {
    const { slots, count } = feasible;
    if (this.#totals.length < count) {
      this.#totals = new Float64Array(slots.length);
      this.#raw = new Float64Array(slots.length);
      this.#equals = new Int32Array(slots.length);
    }
    const totals = this.#totals;
    const { scores } = resourceFit;
    for (let at = 0; at < count; at++) totals[at] = scores[slots[at]!]!;
    this.#addNodePreferences(feasible, nodeFit);
    this.#addDomainPreferences(pod, feasible);
    this.#addImages(pod, feasible);
    if (this.#weights.devices > 0 && hasResourceClaims(pod.pod)) this.#addDevices(pod, feasible, deviceFit);
    for (const plugin of this.#askedPlugins(pod)) this.#addPlugin(plugin, pod, feasible);
    return totals;
  }

  /**
   * Fast path that returns the best node's slot without listing the feasible nodes. Returns undefined if no node fits,
   * or if nodes differ in more than resources, topology spread and inter-pod affinity.
   */
  quickBest(
    pod: PodInfo,
    { nodeFit, resourceFit, domainChecks: checks }: FilterTables,
    seed: number,
  ): number | undefined {
    if (!this.#isQuick(pod, nodeFit)) return undefined;
    const { template } = pod;
    const weights = this.#weights;
    const spread = weights.spread > 0 ? this.#rules.constraintsOf(template, "ScheduleAnyway") : noSpreadConstraints;
    const affinity = weights.affinity > 0 ? this.#domains.affinityTerms(template) : [];
    if (spread.constraints.length + checks.length + affinity.length > 0) {
      const context = { index: this.#index, rules: this.#rules, order: this.#order };
      const classes = this.#bestNodeClasses.getOrCreate(template, () => new TopScoringNodeClasses(template, context));
      return classes.best({ nodeFit, resourceFit, checks, spread, affinity }, { seed, weights });
    }
    let byNodeFit = this.#bestNodes.get(resourceFit);
    if (!byNodeFit) this.#bestNodes.set(resourceFit, (byNodeFit = new WeakMap()));
    let bestNodes = byNodeFit.get(nodeFit);
    if (!bestNodes) {
      bestNodes = new TopScoringNodes({ nodeFit, resourceFit }, this.#order, this.#index.slots);
      byNodeFit.set(nodeFit, bestNodes);
    }
    return bestNodes.best(seed);
  }

  #askedPlugins({ claims }: PodInfo): readonly Plugin[] {
    return claims.length > 0 ? this.#pluginsWithVolumes : this.#otherPlugins;
  }

  #isQuick(info: PodInfo, { hasSoftTaints, hasPreferences }: NodeFit): boolean {
    const { template, pod } = info;
    const weights = this.#weights;
    if (this.#askedPlugins(info).length > 0 || hasResourceClaims(pod)) return false;
    if ((weights.taints > 0 && hasSoftTaints) || (weights.nodes > 0 && hasPreferences)) return false;
    return weights.images === 0 || !this.#imagesOf(template).hasScores;
  }

  best({ slots, count }: FeasibleNodes, totals: Float64Array, seed: number): number {
    const { positions } = this.#order;
    const equals = this.#equals;
    let highest = Number.NEGATIVE_INFINITY;
    let found = 0;
    let isOrdered = true;
    for (let at = 0; at < count; at++) {
      const total = totals[at]!;
      if (total < highest) continue;
      if (total > highest) {
        highest = total;
        found = 0;
        isOrdered = true;
      }
      const position = positions[slots[at]!]!;
      if (found > 0 && position < equals[found - 1]!) isOrdered = false;
      equals[found++] = position;
    }
    if (!isOrdered) equals.subarray(0, found).sort();
    return this.#order.slots[equals[tieBreakIndex(found, seed)]!]!;
  }

  /**
   * Adds the scores of TaintToleration and NodeAffinity, in proportion to the highest raw score of the feasible nodes.
   */
  #addNodePreferences(
    feasible: FeasibleNodes,
    { hasSoftTaints, softTaints, hasPreferences, preferences }: NodeFit,
  ): void {
    const { slots, count } = feasible;
    const totals = this.#totals;
    const weights = this.#weights;
    const mostTaints = weights.taints > 0 && hasSoftTaints ? highestOf(softTaints, feasible) : 0;
    for (let at = 0; at < count && mostTaints > 0; at++) {
      totals[at]! -= weights.taints * Math.floor((nodeScoreMax * softTaints[slots[at]!]!) / mostTaints);
    }
    const mostPreferred = weights.nodes > 0 && hasPreferences ? highestOf(preferences, feasible) : 0;
    for (let at = 0; at < count && mostPreferred > 0; at++) {
      totals[at]! += weights.nodes * Math.floor((nodeScoreMax * preferences[slots[at]!]!) / mostPreferred);
    }
  }

  /** Adds the scores of InterPodAffinity and PodTopologySpread. */
  #addDomainPreferences({ template }: PodInfo, feasible: FeasibleNodes): void {
    const { count } = feasible;
    const totals = this.#totals;
    const raw = this.#raw;
    const weights = this.#weights;
    if (weights.affinity > 0 && this.#domains.affinity(template, feasible, raw)) {
      const bounds = boundsOf(raw, count, Number.NaN);
      for (let at = 0; at < count && bounds.most > bounds.least; at++) {
        totals[at]! += weights.affinity * affinityScore(raw[at]!, bounds);
      }
    }
    if (weights.spread > 0 && this.#domains.spread(template, feasible, raw)) {
      const bounds = boundsOf(raw, count, unscored);
      for (let at = 0; at < count; at++) {
        if (raw[at] !== unscored) totals[at]! += weights.spread * spreadScore(raw[at]!, bounds);
      }
    }
  }

  #imagesOf({ imagesKey, images: names }: PodTemplate): ImageScores {
    const images = this.#images.getOrCreate(imagesKey, () => {
      return new ImageScores(names, this.#snapshot.cluster, this.#index.slots);
    });
    images.refresh();
    return images;
  }

  #addImages({ template }: PodInfo, { slots, count }: FeasibleNodes): void {
    const weight = this.#weights.images;
    if (weight === 0) return;
    const images = this.#imagesOf(template);
    if (!images.hasScores) return;
    for (let at = 0; at < count; at++) this.#totals[at]! += weight * images.scores[slots[at]!]!;
  }

  #addDevices(pod: PodInfo, feasible: FeasibleNodes, deviceFit: DeviceFit | undefined): void {
    if (!deviceFit) return this.#addPlugin(dynamicResources, pod, feasible);
    if (!deviceFit.normalize) return;
    const raw = Array.from(feasible.slots.subarray(0, feasible.count), (slot) => deviceFit.rawScores[slot]!);
    for (const [at, score] of deviceFit.normalize(raw).entries()) this.#totals[at]! += this.#weights.devices * score;
  }

  /** Runs the plugin on each node. */
  #addPlugin({ name, score }: Plugin, pod: PodInfo, { slots, count }: FeasibleNodes): void {
    const nodes = Array.from(slots.subarray(0, count), (slot) => this.#index.slots.at(slot)!);
    const prepared = score!(pod, this.#snapshot, nodes);
    if (!prepared) return;
    const weight = this.#snapshot.profile.weights.get(name)!;
    const raw = nodes.map(prepared.of);
    for (const [at, each] of (prepared.normalize?.(raw) ?? raw).entries()) this.#totals[at]! += weight * each;
  }
}

/**
 * Returns the minimum and maximum, ignoring values equal to `except`. Giving `except` a default value makes the loop
 * five times slower.
 */
function boundsOf(values: Float64Array, count: number, except: number): ScoreBounds {
  let least = Number.POSITIVE_INFINITY;
  let most = Number.NEGATIVE_INFINITY;
  for (let at = 0; at < count; at++) {
    const value = values[at]!;
    if (value === except) continue;
    if (value < least) least = value;
    if (value > most) most = value;
  }
  return { least, most };
}

function highestOf(values: Int32Array, { slots, count }: FeasibleNodes): number {
  let highest = 0;
  for (let at = 0; at < count; at++) {
    const value = values[slots[at]!]!;
    if (value > highest) highest = value;
  }
  return highest;
}
