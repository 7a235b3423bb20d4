import type { PodSpec } from "#api/types/core.v1.ts";

/**
 * Returns the nodes that required node affinity names, as the DaemonSet controller writes it for its pods. Returns
 * undefined if it names none, and an empty set if its terms contradict each other.
 */
export function namedNodes(spec: PodSpec | undefined): ReadonlySet<string> | undefined {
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
