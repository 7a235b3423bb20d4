import { nodePredicateFromSelector, nodePredicateFromTerm, nodePredicateFromPod } from "#api/index.ts";
import type { PodSpec } from "#api/types/core.v1.ts";
import { normalizeScores, type Plugin } from "./plugin.ts";

/** Checks nodeSelector, required and preferred node affinity, and the profile's added affinity. */
export const nodeAffinity: Plugin = {
  name: "NodeAffinity",
  events: ["nodeAdded", "nodeLabels"],
  dependsOnNodeOnly: true,
  weight: 2,
  engine: { filter: "perNode", score: "computed" },
  refuseAll: ({ pod }) => (namedNodes(pod.spec)?.size === 0 ? "pod affinity terms conflict" : undefined),
  narrow: ({ pod }) => namedNodes(pod.spec),
  filter: ({ pod }, { profile }) => {
    const added = profile.nodeAffinity.addedAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
    const isAllowed = added && nodePredicateFromSelector(added);
    const isWanted = nodePredicateFromPod(pod);
    if (!isWanted && !isAllowed) return undefined;
    const refuse = (reason: string) => ({ reasons: [reason], isResolvable: false });
    return ({ node }) => {
      if (isAllowed && node && !isAllowed(node)) return refuse("node(s) didn't match scheduler-enforced node affinity");
      if (isWanted && node && !isWanted(node)) return refuse("node(s) didn't match Pod's node affinity/selector");
      return undefined;
    };
  },
  score: ({ pod }, { profile }) => {
    const terms = [pod.spec?.affinity?.nodeAffinity, profile.nodeAffinity.addedAffinity].flatMap(
      (each) => each?.preferredDuringSchedulingIgnoredDuringExecution ?? [],
    );
    if (terms.length === 0) return undefined;
    const preferred = terms.map(({ preference = {}, weight }) => ({
      matches: nodePredicateFromTerm(preference),
      weight,
    }));
    return {
      of: ({ node }) =>
        preferred.reduce((total, { matches, weight }) => total + (node && matches(node) ? weight : 0), 0),
      normalize: (scores) => normalizeScores(scores),
    };
  },
};

/**
 * Returns the nodes that required node affinity names, as the DaemonSet controller writes it for its pods. Returns
 * undefined if it names none, and an empty set if its terms contradict each other.
 */
function namedNodes(spec: PodSpec | undefined): ReadonlySet<string> | undefined {
  const terms = spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  if (!terms?.length) return undefined;
  const named = new Set<string>();
  for (const { matchFields = [] } of terms) {
    const lists = matchFields.filter((each) => each.key === "metadata.name" && each.operator === "In");
    if (lists.length === 0) return undefined;
    const [first, ...others] = lists.map((each) => new Set(each.values));
    for (const name of first!) if (others.every((each) => each.has(name))) named.add(name);
  }
  return named;
}
