/**
 * The engine's indexes on top of `ClusterState`: node slots, topology domains and pod counts. It observes the state and
 * updates them incrementally. All of a scheduler's profiles share one index. Pure.
 */
import { labelPairs } from "#api/index.ts";
import type { ClusterObserver } from "../../state/cluster-state.ts";
import type { NodeInfo } from "../../state/node-info.ts";
import type { PodInfo, PodTemplate } from "../../state/pod-template.ts";
import type { NamespaceLabels, ParsedAffinityTerm } from "../../state/parsed-affinity-terms.ts";
import { ExistingAffinityTerms, countEqualTerms, weightedTermKey, type AffinityTermKind } from "./existing-terms.ts";
import { PodCount, type PodCountWeight } from "./pod-counts.ts";
import { NodeSlots } from "./slots.ts";
import { Topology } from "./topology.ts";

/**
 * Maximum number of cached `PodCount` objects. At the limit all of them are dropped, and those still in use are rebuilt
 * on demand. Each `PodCount` takes at least 4 bytes per node.
 */
const countsMax = 4096;
/** Maximum number of cached topologies. A limit is needed because any pod can introduce a new topology key. */
const topologiesMax = 256;

export interface ExistingAffinityTerm {
  readonly term: ParsedAffinityTerm;
  /** The pods that declare the term. */
  readonly count: PodCount;
}

const none: readonly ExistingAffinityTerm[] = [];

/** The counts that include pods of one template. */
interface CountsOfTemplate {
  readonly labels: readonly string[];
  /** For each label, how many entries of `#countsByLabel` have been examined. */
  readonly examined: number[];
  /** The value of `#countsCreated` when `list` was last brought up to date. */
  completeTo: number;
  readonly list: { readonly count: PodCount; readonly times: number }[];
}

export class ClusterIndex implements ClusterObserver {
  readonly slots = new NodeSlots();
  readonly #topologies = new Map<string, Topology>();
  readonly #counts = new Map<string, PodCount>();
  /**
   * `PodCount` objects in creation order. The key is one label that all pods in the count must have, or "" if there is
   * no such label. To find the counts that include a pod template, it is enough to check those stored under the
   * template's labels and added since the template was last checked.
   */
  #countsByLabel = new Map<string, PodCount[]>();
  #countsCreated = 0;
  #countsOfTemplates = new WeakMap<PodTemplate, CountsOfTemplate>();
  /** Number of placed pods, by template and slot. New counts are initialized from this. */
  readonly #placed = new Map<PodTemplate, Map<number, number>>();
  /** Templates of placed pods, by label. */
  readonly #templatesByLabel = new Map<string, Set<PodTemplate>>();
  readonly #existingTerms = new ExistingAffinityTerms();
  /** Number of templates with placed pods, by priority. */
  readonly #priorities = new Map<number, number>();
  #namespaceChanges = 0;

  /** Changes whenever the decision for an unchanged pod may change. */
  get version(): number {
    return this.slots.podChanges.end + this.#namespaceChanges;
  }

  nodeChanged(info: NodeInfo): void {
    const { slots } = this;
    const slot = slots.slotOf(info);
    slots.nodeChanges.add(slot);
    slots.podChanges.add(slot);
    for (const topology of this.#topologies.values()) topology.update(slot, slots.at(slot), slots.capacity);
    slots.release(info);
  }

  podsChanged(node: NodeInfo, { template }: PodInfo, sign: 1 | -1): void {
    const { slots } = this;
    const slot = slots.slotOf(node);
    slots.podChanges.add(slot);
    this.#countPlaced(template, slot, sign);
    for (const { count, times } of this.#countsOf(template)) count.add(slot, sign * times);
    slots.release(node);
  }

  touched(node: NodeInfo): void {
    this.slots.podChanges.add(this.slots.slotOf(node));
    this.slots.release(node);
  }

  topology(key: string): Topology {
    let topology = this.#topologies.get(key);
    if (topology) return topology;
    if (this.#topologies.size >= topologiesMax) {
      this.#topologies.clear();
      this.#forgetCounts();
    }
    this.#topologies.set(key, (topology = new Topology(key, this.slots)));
    return topology;
  }

  /** Returns whether any placed pod has a lower priority than this. */
  hasPodsBelow(priority: number): boolean {
    for (const each of this.#priorities.keys()) if (each < priority) return true;
    return false;
  }

  /** `key` identifies the membership. `labelsOf` returns labels that all members have (`requiredLabels`). */
  count(key: string, membership: PodCountWeight, labelsOf: () => readonly string[] = () => []): PodCount {
    let count = this.#counts.get(key);
    if (count) return count;
    if (this.#counts.size >= countsMax) this.#forgetCounts();
    const labels = labelsOf();
    count = new PodCount({ key, membership, labels }, this.slots);
    const label = this.#rarest(labels);
    for (const template of label === "" ? this.#placed.keys() : (this.#templatesByLabel.get(label) ?? [])) {
      const times = membership(template);
      if (times > 0) for (const [slot, pods] of this.#placed.get(template)!) count.add(slot, pods * times);
    }
    this.#counts.set(key, count);
    const sameLabel = this.#countsByLabel.get(label);
    if (sameLabel) sameLabel.push(count);
    else this.#countsByLabel.set(label, [count]);
    this.#countsCreated += 1;
    return count;
  }

  /** Returns a count of the members with a priority below `priority`. */
  countBelow(priority: number, { key, membership, labels }: PodCount): PodCount {
    const isBelow = (other: PodTemplate) => (other.priority < priority ? membership(other) : 0);
    return this.count(`${key};below;${priority}`, isBelow, () => labels);
  }

  #rarest(labels: readonly string[]): string {
    const commonness = (label: string) => this.#templatesByLabel.get(label)?.size ?? 0;
    return labels.reduce((best, each) => (best === "" || commonness(each) < commonness(best) ? each : best), "");
  }

  /** Returns terms of placed pods that match pods of this template. */
  existingTerms(
    kind: AffinityTermKind,
    template: PodTemplate,
    namespaceLabels: NamespaceLabels,
  ): readonly ExistingAffinityTerm[] {
    const terms = this.#existingTerms.matching(kind, template, namespaceLabels);
    if (terms.length === 0) return none;
    return terms.map((term) => {
      const count = this.count(`${kind};${weightedTermKey(term)}`, (other) => countEqualTerms(kind, term, other));
      return { term, count };
    });
  }

  /** Call this after namespace labels change, because memberships can depend on them. */
  forgetMatches(): void {
    this.#namespaceChanges += 1;
    this.#existingTerms.forgetMatches();
    this.#forgetCounts();
  }

  #forgetCounts(): void {
    this.#counts.clear();
    this.#countsByLabel = new Map();
    this.#countsOfTemplates = new WeakMap();
  }

  #countPlaced(template: PodTemplate, slot: number, by: number): void {
    let placed = this.#placed.get(template);
    if (!placed) {
      this.#placed.set(template, (placed = new Map()));
      this.#countTemplate(template, 1);
      for (const label of labelPairs(template.labels)) {
        const templates = this.#templatesByLabel.get(label);
        if (templates) templates.add(template);
        else this.#templatesByLabel.set(label, new Set([template]));
      }
    }
    const pods = (placed.get(slot) ?? 0) + by;
    if (pods > 0) placed.set(slot, pods);
    else placed.delete(slot);
    if (placed.size > 0) return;
    this.#placed.delete(template);
    this.#countTemplate(template, -1);
    for (const label of labelPairs(template.labels)) {
      const templates = this.#templatesByLabel.get(label)!;
      templates.delete(template);
      if (templates.size === 0) this.#templatesByLabel.delete(label);
    }
  }

  #countTemplate(template: PodTemplate, by: 1 | -1): void {
    this.#existingTerms.count(template, by);
    const templates = (this.#priorities.get(template.priority) ?? 0) + by;
    if (templates > 0) this.#priorities.set(template.priority, templates);
    else this.#priorities.delete(template.priority);
  }

  #countsOf(template: PodTemplate): CountsOfTemplate["list"] {
    let known = this.#countsOfTemplates.get(template);
    if (!known) {
      known = { labels: ["", ...labelPairs(template.labels)], examined: [], completeTo: 0, list: [] };
      this.#countsOfTemplates.set(template, known);
    }
    if (known.completeTo === this.#countsCreated) return known.list;
    known.completeTo = this.#countsCreated;
    for (const [index, label] of known.labels.entries()) {
      const counts = this.#countsByLabel.get(label) ?? [];
      for (let at = known.examined[index] ?? 0; at < counts.length; at++) {
        const times = counts[at]!.membership(template);
        if (times > 0) known.list.push({ count: counts[at]!, times });
      }
      known.examined[index] = counts.length;
    }
    return known.list;
  }
}
