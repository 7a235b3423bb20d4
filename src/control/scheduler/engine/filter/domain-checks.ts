/**
 * Expresses a pod's inter-pod rules (affinity, anti-affinity, topology spread) as bounds on the number of matching pods
 * in a node's topology domain. Pure.
 */
import { requiredLabels } from "#api/index.ts";
import type { TopologySpreadConstraint } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { affinityReasons } from "../../decision/messages.ts";
import type { Snapshot } from "../../plugins/plugin.ts";
import {
  countsTowardSpread,
  spreadConstraints,
  type SpreadConstraint,
  type SpreadConstraints,
  type SpreadSelector,
} from "../../plugins/spread-constraints.ts";
import type { NodeInfo } from "../../state/node-info.ts";
import type { PodInfo, PodTemplate } from "../../state/pod-template.ts";
import { affinityTermMatches, type ParsedAffinityTerm } from "../../state/parsed-affinity-terms.ts";
import type { ClusterIndex } from "../index/cluster-index.ts";
import type { TopologyDomainCounts, PodCount } from "../index/pod-counts.ts";
import { noTopologyDomain } from "../index/topology.ts";
import type { FeasibleNodes } from "./feasible-nodes.ts";
import { nodeFitsStatus, type FilterStatuses } from "./filter-statuses.ts";

export interface TopologyDomainCheck {
  readonly counts: TopologyDomainCounts;
  readonly min: number;
  readonly max: number;
  /** Status for a node without the topology label. */
  readonly missing: number;
  /** Status for a node whose domain has fewer than `min` or more than `max` pods. */
  readonly outside: number;
  /** Set for topology spread, where `max` is derived from the counts. See `TopologyDomainSimulation`. */
  readonly spread?: SpreadLimit;
  /**
   * Set if the pod matches its own required affinity terms. Holds the pod counts of all those terms. While no existing
   * pod matches the terms, `min` is 0, so that the first pod can be placed.
   */
  readonly selfAffinity?: readonly TopologyDomainCounts[];
}

export interface SpreadLimit {
  /** Maximum pods by which a domain may exceed the emptiest domain before the pod is placed. */
  readonly skewMax: number;
  readonly minDomains: number;
}

export function topologyFilterStatusAt(
  { counts, min, max, missing, outside }: TopologyDomainCheck,
  slot: number,
): number {
  const domain = counts.topology.domains[slot]!;
  if (domain === noTopologyDomain) return missing;
  const pods = counts.sums[domain]!;
  return pods < min || pods > max ? outside : nodeFitsStatus;
}

/** Equivalent to `feasible.keep` with `topologyFilterStatusAt`, inlined into one tight loop. */
export function filterByTopologyDomain(
  feasible: FeasibleNodes,
  { counts, min, max, missing }: TopologyDomainCheck,
): void {
  const { slots, count } = feasible;
  const { domains } = counts.topology;
  const { sums } = counts;
  let kept = 0;
  for (let at = 0; at < count; at++) {
    const slot = slots[at]!;
    const domain = domains[slot]!;
    const isKept =
      domain === noTopologyDomain ? missing === nodeFitsStatus : sums[domain]! >= min && sums[domain]! <= max;
    if (isKept) slots[kept++] = slot;
  }
  feasible.count = kept;
}

type WhenUnsatisfiable = TopologySpreadConstraint["whenUnsatisfiable"];

interface KnownConstraints extends Partial<Record<WhenUnsatisfiable, SpreadConstraints>> {
  readonly selector: ReturnType<SpreadSelector>;
}

const unlimited = Number.POSITIVE_INFINITY;

export class TopologyDomainRules {
  readonly #index: ClusterIndex;
  readonly #snapshot: Snapshot;
  readonly #spread: { readonly mismatch: number; readonly missing: number };
  readonly #noAffinity: number;
  readonly #ownAntiAffinity: number;
  readonly #existingAntiAffinity: number;
  readonly #constraints = new WeakMap<PodTemplate, KnownConstraints>();

  constructor(index: ClusterIndex, snapshot: Snapshot, statuses: FilterStatuses) {
    this.#index = index;
    this.#snapshot = snapshot;
    const affinity = (reason: string, isResolvable: boolean) =>
      statuses.codeOf("InterPodAffinity", { reasons: [reason], isResolvable });
    const spread = (suffix: string, isResolvable: boolean) =>
      statuses.codeOf("PodTopologySpread", {
        reasons: [`node(s) didn't match pod topology spread constraints${suffix}`],
        isResolvable,
      });
    this.#spread = { mismatch: spread("", true), missing: spread(" (missing required label)", false) };
    this.#noAffinity = affinity(affinityReasons.affinity, false);
    this.#ownAntiAffinity = affinity(affinityReasons.antiAffinity, true);
    this.#existingAntiAffinity = affinity(affinityReasons.existingAntiAffinity, true);
  }

  /** Returns the checks in plugin order. */
  checksOf(template: PodTemplate): readonly TopologyDomainCheck[] {
    const { filters } = this.#snapshot.profile;
    const checks: TopologyDomainCheck[] = [];
    if (filters.has("PodTopologySpread")) this.#addSpreadChecks(template, checks);
    if (filters.has("InterPodAffinity")) this.#addAffinityChecks(template, checks);
    return checks;
  }

  #addSpreadChecks(template: PodTemplate, checks: TopologyDomainCheck[]): void {
    const { constraints } = this.constraintsOf(template, "DoNotSchedule");
    for (const constraint of constraints) {
      const counts = this.spreadDomains(template, constraint, constraints);
      const { minDomains, maxSkew, matchesSelf } = constraint;
      const spread = { skewMax: maxSkew - (matchesSelf ? 1 : 0), minDomains };
      const max = spread.skewMax + counts.least(minDomains);
      checks.push({ counts, min: 0, max, missing: this.#spread.missing, outside: this.#spread.mismatch, spread });
    }
  }

  /** Caches `spreadConstraints` for as long as the pods belong to the same Services and workload. */
  constraintsOf(template: PodTemplate, whenUnsatisfiable: WhenUnsatisfiable): SpreadConstraints {
    const { profile, spreadSelector } = this.#snapshot;
    const selector = spreadSelector(template);
    let known = this.#constraints.get(template);
    if (!known || known.selector !== selector) this.#constraints.set(template, (known = { selector }));
    return (known[whenUnsatisfiable] ??= spreadConstraints(template, whenUnsatisfiable, profile, () => selector));
  }

  /**
   * Counts the pods that match a constraint, by domain. Includes only nodes that have the topology labels of `all`
   * constraints.
   */
  spreadDomains(
    { namespace }: PodTemplate,
    constraint: SpreadConstraint,
    all: readonly SpreadConstraint[],
  ): TopologyDomainCounts {
    const { topologyKey, includes, includesKey } = constraint;
    const count = this.spreadCount(namespace, constraint);
    const keys = all.map((each) => each.topologyKey);
    // A topology already excludes nodes without its own label.
    if (includesKey === "" && keys.every((key) => key === topologyKey))
      return count.byDomain(this.#index.topology(topologyKey));
    return count.byDomain(this.#index.topology(topologyKey), `${keys.join()};${includesKey}`, (info) => {
      return keys.every((key) => getKey(info.labels, key) !== undefined) && includes(info.node!);
    });
  }

  /** Counts the pods that match a constraint, by node. */
  spreadCount(namespace: string, { selector, selectorKey }: SpreadConstraint): PodCount {
    const isCounted = (other: PodTemplate) => (countsTowardSpread(selector, namespace, other) ? 1 : 0);
    return this.#index.count(`spread;${namespace};${selectorKey}`, isCounted, () => requiredLabels(selector));
  }

  #addAffinityChecks(template: PodTemplate, checks: TopologyDomainCheck[]): void {
    const { affinity, antiAffinity } = template.terms;
    const { namespaceLabels } = this.#snapshot;
    if (affinity.length > 0) this.#addRequiredAffinity(template, checks);
    for (const term of antiAffinity) {
      checks.push({
        counts: this.matchingPods(term),
        min: 0,
        max: 0,
        missing: nodeFitsStatus,
        outside: this.#ownAntiAffinity,
      });
    }
    for (const { term, count } of this.#index.existingTerms("antiAffinity", template, namespaceLabels)) {
      const counts = count.byDomain(this.#index.topology(term.topologyKey));
      checks.push({ counts, min: 0, max: 0, missing: nodeFitsStatus, outside: this.#existingAntiAffinity });
    }
  }

  /** Only pods that match all terms count. */
  #addRequiredAffinity(template: PodTemplate, checks: TopologyDomainCheck[]): void {
    const { affinity } = template.terms;
    const { namespaceLabels } = this.#snapshot;
    const key = `affinity;${affinity.map((term) => term.key).join(";")}`;
    const matchesAll = (other: PodTemplate) =>
      affinity.every((term) => affinityTermMatches(term, other, namespaceLabels)) ? 1 : 0;
    const count = this.#index.count(key, matchesAll, () =>
      affinity.flatMap(({ selector }) => requiredLabels(selector)),
    );
    const domains = affinity.map((term) => count.byDomain(this.#index.topology(term.topologyKey)));
    // The first pod of a workload with affinity to itself may go anywhere.
    const selfAffinity = matchesAll(template) === 1 ? domains : undefined;
    const min = selfAffinity?.every((counts) => counts.total === 0) ? 0 : 1;
    for (const counts of domains) {
      const limits = { counts, min, max: unlimited, missing: this.#noAffinity, outside: this.#noAffinity };
      checks.push(selfAffinity ? { ...limits, selfAffinity } : limits);
    }
  }

  /** Returns a node's status after the `coming` pods arrive, considering only their anti-affinity to this pod. */
  statusAfterComing({ labels }: NodeInfo, template: PodTemplate, coming: readonly PodInfo[]): number {
    const { profile, namespaceLabels } = this.#snapshot;
    if (!profile.filters.has("InterPodAffinity")) return nodeFitsStatus;
    const forbids = (term: ParsedAffinityTerm) =>
      getKey(labels, term.topologyKey) !== undefined && affinityTermMatches(term, template, namespaceLabels);
    const isForbidden = coming.some((each) => each.template.terms.antiAffinity.some(forbids));
    return isForbidden ? this.#existingAntiAffinity : nodeFitsStatus;
  }

  /** Counts the pods that match a term, by domain. */
  matchingPods(term: ParsedAffinityTerm): TopologyDomainCounts {
    const { namespaceLabels } = this.#snapshot;
    const matches = (other: PodTemplate) => (affinityTermMatches(term, other, namespaceLabels) ? 1 : 0);
    const count = this.#index.count(`match;${term.key}`, matches, () => requiredLabels(term.selector));
    return count.byDomain(this.#index.topology(term.topologyKey));
  }
}
