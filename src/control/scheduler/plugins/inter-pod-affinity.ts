import { getKey } from "#lib/base/index.ts";
import { affinityReasons } from "../decision/messages.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { PodInfo } from "../state/pod-template.ts";
import { affinityTermMatches, type ParsedAffinityTerm } from "../state/parsed-affinity-terms.ts";
import { nodeScoreMax, type Filter, type Plugin, type Score, type Snapshot } from "./plugin.ts";

/** Checks inter-pod affinity and anti-affinity, using the terms of both the new pod and the placed pods. */
export const interPodAffinity: Plugin = {
  name: "InterPodAffinity",
  events: ["nodeAdded", "nodeLabels", "assignedPodAdded", "assignedPodDeleted"],
  weight: 2,
  engine: { filter: "computed", score: "computed" },
  filter: prepareFilter,
  score: prepareScore,
};

function prepareFilter({ template }: PodInfo, { cluster, namespaceLabels }: Snapshot): Filter | undefined {
  const { affinity, antiAffinity } = template.terms;
  const affinityCounts = new DomainSums();
  const antiAffinityCounts = new DomainSums();
  /** Counts placed pods whose anti-affinity matches the new pod. */
  const existingAntiAffinity = new DomainSums();
  for (const node of cluster.nodes) {
    for (const { template: other } of node.pods) {
      const matches = (term: ParsedAffinityTerm) => affinityTermMatches(term, other, namespaceLabels);
      // For affinity, a pod must match all terms. For anti-affinity, any term is enough.
      if (affinity.length > 0 && affinity.every(matches)) {
        for (const term of affinity) affinityCounts.add(node, term, 1);
      }
      for (const term of antiAffinity) if (matches(term)) antiAffinityCounts.add(node, term, 1);
      for (const term of other.terms.antiAffinity) {
        if (affinityTermMatches(term, template, namespaceLabels)) existingAntiAffinity.add(node, term, 1);
      }
    }
  }
  // The first pod of a workload with affinity to itself may go anywhere.
  const isFirst =
    affinityCounts.isEmpty && affinity.every((term) => affinityTermMatches(term, template, namespaceLabels));
  const refuse = (reason: string, isResolvable: boolean) => ({ reasons: [reason], isResolvable });
  return (node) => {
    const hasAffinity = affinity.every(
      (term) => getKey(node.labels, term.topologyKey) !== undefined && (isFirst || affinityCounts.at(node, term) > 0),
    );
    if (!hasAffinity) return refuse(affinityReasons.affinity, false);
    if (antiAffinity.some((term) => antiAffinityCounts.at(node, term) > 0)) {
      return refuse(affinityReasons.antiAffinity, true);
    }
    if (existingAntiAffinity.total(node) > 0) return refuse(affinityReasons.existingAntiAffinity, true);
    return undefined;
  };
}

function prepareScore({ template }: PodInfo, { cluster, namespaceLabels, profile }: Snapshot): Score | undefined {
  const { hardPodAffinityWeight, ignorePreferredTermsOfExistingPods } = profile.interPodAffinity;
  const { preferredAffinity, preferredAntiAffinity } = template.terms;
  const hasPreferences = preferredAffinity.length + preferredAntiAffinity.length > 0;
  if (ignorePreferredTermsOfExistingPods && !hasPreferences) return undefined;
  const sums = new DomainSums();
  for (const node of cluster.nodes) {
    for (const { template: other } of node.pods) {
      const matchesOther = (term: ParsedAffinityTerm) => affinityTermMatches(term, other, namespaceLabels);
      const matchesPod = (term: ParsedAffinityTerm) => affinityTermMatches(term, template, namespaceLabels);
      for (const term of preferredAffinity.filter(matchesOther)) sums.add(node, term, term.weight);
      for (const term of preferredAntiAffinity.filter(matchesOther)) sums.add(node, term, -term.weight);
      const { terms } = other;
      for (const term of terms.affinity.filter(matchesPod)) sums.add(node, term, hardPodAffinityWeight);
      for (const term of terms.preferredAffinity.filter(matchesPod)) sums.add(node, term, term.weight);
      for (const term of terms.preferredAntiAffinity.filter(matchesPod)) sums.add(node, term, -term.weight);
    }
  }
  return {
    of: (node) => sums.total(node),
    normalize(scores) {
      const least = Math.min(...scores);
      const most = Math.max(...scores);
      return scores.map((each) => (most === least ? 0 : Math.trunc(nodeScoreMax * ((each - least) / (most - least)))));
    },
  };
}

/** Sums by topology domain. For example, `zone=a` is one domain of the key `zone`. */
class DomainSums {
  readonly #sums = new Map<string, number>();

  add({ labels }: NodeInfo, { topologyKey }: ParsedAffinityTerm, by: number): void {
    const value = getKey(labels, topologyKey);
    if (value === undefined) return;
    const domain = `${topologyKey}=${value}`;
    this.#sums.set(domain, (this.#sums.get(domain) ?? 0) + by);
  }

  at({ labels }: NodeInfo, { topologyKey }: ParsedAffinityTerm): number {
    const value = getKey(labels, topologyKey);
    return value === undefined ? 0 : (this.#sums.get(`${topologyKey}=${value}`) ?? 0);
  }

  /** Sums over all domains that the node is in. */
  total({ labels }: NodeInfo): number {
    return Object.entries(labels).reduce((sum, [key, value]) => sum + (this.#sums.get(`${key}=${value}`) ?? 0), 0);
  }

  get isEmpty(): boolean {
    return this.#sums.size === 0;
  }
}
