/**
 * Raw scores of InterPodAffinity and PodTopologySpread for the feasible nodes: one tight loop for each term or
 * constraint. Pure.
 */
import { nodeScoreMax, type Snapshot } from "../../plugins/plugin.ts";
import { hostnameLabel } from "../../plugins/spread-constraints.ts";
import type { PodTemplate } from "../../state/pod-template.ts";
import type { TopologyDomainRules } from "../filter/domain-checks.ts";
import type { FeasibleNodes } from "../filter/feasible-nodes.ts";
import type { ClusterIndex } from "../index/cluster-index.ts";
import type { AffinityTermKind } from "../index/existing-terms.ts";
import type { TopologyDomainCounts } from "../index/pod-counts.ts";
import { noTopologyDomain, type Topology } from "../index/topology.ts";

/** The raw score of a node that lacks a topology label and therefore gets no spread score. */
export const unscored = -1;

/** The pods that match or declare an affinity term, and the weight that each adds to the nodes in its domain. */
export interface AffinityTerm {
  readonly counts: TopologyDomainCounts;
  readonly weight: number;
}

export interface ScoreBounds {
  readonly least: number;
  readonly most: number;
}

export class TopologyDomainScores {
  readonly #index: ClusterIndex;
  readonly #rules: TopologyDomainRules;
  readonly #snapshot: Snapshot;

  constructor(index: ClusterIndex, rules: TopologyDomainRules, snapshot: Snapshot) {
    this.#index = index;
    this.#rules = rules;
    this.#snapshot = snapshot;
  }

  /**
   * Fills `raw`, indexed by position among the feasible nodes. Returns false if InterPodAffinity scores all nodes
   * equally.
   */
  affinity(template: PodTemplate, feasible: FeasibleNodes, raw: Float64Array): boolean {
    const terms = this.affinityTerms(template);
    if (terms.length === 0) return false;
    raw.fill(0, 0, feasible.count);
    for (const { counts, weight } of terms) addSums(raw, feasible, counts.topology.domains, counts.sums, weight);
    return true;
  }

  /** Returns the pod's preferred terms, and the terms of placed pods that match it. */
  affinityTerms(template: PodTemplate): readonly AffinityTerm[] {
    const { profile, namespaceLabels } = this.#snapshot;
    const { hardPodAffinityWeight, ignorePreferredTermsOfExistingPods } = profile.interPodAffinity;
    const { preferredAffinity, preferredAntiAffinity } = template.terms;
    const terms: AffinityTerm[] = [];
    for (const term of preferredAffinity) {
      terms.push({ counts: this.#rules.matchingPods(term), weight: term.weight });
    }
    for (const term of preferredAntiAffinity) {
      terms.push({ counts: this.#rules.matchingPods(term), weight: -term.weight });
    }
    if (ignorePreferredTermsOfExistingPods && terms.length === 0) return terms;
    const addExisting = (kind: AffinityTermKind, factor: number) => {
      for (const { term, count } of this.#index.existingTerms(kind, template, namespaceLabels)) {
        const counts = count.byDomain(this.#index.topology(term.topologyKey));
        terms.push({ counts, weight: factor * term.weight });
      }
    };
    addExisting("affinity", hardPodAffinityWeight);
    addExisting("preferredAffinity", 1);
    addExisting("preferredAntiAffinity", -1);
    return terms;
  }

  /** Like `affinity`, for PodTopologySpread. A lower raw score is better. */
  spread(template: PodTemplate, feasible: FeasibleNodes, raw: Float64Array): boolean {
    const { constraints, needsAllKeys } = this.#rules.constraintsOf(template, "ScheduleAnyway");
    if (constraints.length === 0) return false;
    const { count } = feasible;
    const topologies = constraints.map((each) => this.#index.topology(each.topologyKey));
    raw.fill(0, 0, count);
    let scoredCount = count;
    for (const topology of needsAllKeys ? topologies : []) scoredCount -= markUnscored(raw, feasible, topology.domains);
    for (const [at, constraint] of constraints.entries()) {
      const topology = topologies[at]!;
      const tolerance = constraint.maxSkew - 1;
      if (constraint.topologyKey === hostnameLabel) {
        const { bySlot } = this.#rules.spreadCount(template.namespace, constraint);
        addSpreadByNode(raw, feasible, topology.domains, bySlot, Math.log(scoredCount + 2), tolerance);
      } else {
        const { sums } = this.#rules.spreadDomains(template, constraint, needsAllKeys ? constraints : [constraint]);
        const weight = Math.log(countDomains(raw, feasible, topology) + 2);
        addSpread(raw, feasible, topology.domains, sums, weight, tolerance);
      }
    }
    for (let at = 0; at < count; at++) if (raw[at] !== unscored) raw[at] = Math.round(raw[at]!);
    return true;
  }
}

/** Normalizes a raw InterPodAffinity score, given the bounds over all nodes. */
export function affinityScore(raw: number, { least, most }: ScoreBounds): number {
  return most === least ? 0 : Math.trunc(nodeScoreMax * ((raw - least) / (most - least)));
}

/** Normalizes a raw PodTopologySpread score, given the bounds over all nodes. */
export function spreadScore(raw: number, { least, most }: ScoreBounds): number {
  return most === 0 ? nodeScoreMax : Math.floor((nodeScoreMax * (most + least - raw)) / most);
}

function addSums(
  raw: Float64Array,
  { slots, count }: FeasibleNodes,
  domains: Int32Array,
  sums: Int32Array,
  weight: number,
): void {
  for (let at = 0; at < count; at++) {
    const domain = domains[slots[at]!]!;
    if (domain !== noTopologyDomain) raw[at]! += sums[domain]! * weight;
  }
}

function addSpread(
  raw: Float64Array,
  { slots, count }: FeasibleNodes,
  domains: Int32Array,
  sums: Int32Array,
  weight: number,
  tolerance: number,
): void {
  for (let at = 0; at < count; at++) {
    const domain = domains[slots[at]!]!;
    if (domain !== noTopologyDomain && raw[at] !== unscored) raw[at]! += sums[domain]! * weight + tolerance;
  }
}

/** Adds the raw scores of a constraint on the hostname, where each node is a domain of its own. */
function addSpreadByNode(
  raw: Float64Array,
  { slots, count }: FeasibleNodes,
  domains: Int32Array,
  pods: Int32Array,
  weight: number,
  tolerance: number,
): void {
  for (let at = 0; at < count; at++) {
    const slot = slots[at]!;
    if (domains[slot] !== noTopologyDomain && raw[at] !== unscored) raw[at]! += (pods[slot] ?? 0) * weight + tolerance;
  }
}

/** Marks nodes that lack the label; returns how many. */
function markUnscored(raw: Float64Array, { slots, count }: FeasibleNodes, domains: Int32Array): number {
  let marked = 0;
  for (let at = 0; at < count; at++) {
    if (domains[slots[at]!] !== noTopologyDomain || raw[at] === unscored) continue;
    raw[at] = unscored;
    marked += 1;
  }
  return marked;
}

/** Counts the domains of the scored nodes. Unlabeled nodes form one extra domain. */
function countDomains(
  raw: Float64Array,
  { slots, count }: FeasibleNodes,
  { domains, size, countMax }: Topology,
): number {
  const seen = new Uint8Array(size + 1);
  let found = 0;
  for (let at = 0; at < count && found < countMax; at++) {
    const domain = domains[slots[at]!]! + 1;
    if (seen[domain] === 1 || raw[at] === unscored) continue;
    seen[domain] = 1;
    found += 1;
  }
  return found;
}
