/** Computes an aggregated ClusterRole's rules: the union of the rules of all ClusterRoles that its selectors match. */
import { selectorFromLabelSelector, selectorMatches, semanticallyEqual } from "#api/index.ts";
import type { ClusterRole, PolicyRule } from "#api/types/rbac.v1.ts";

/** Returns undefined if the role has no aggregationRule or is already up to date. */
export function planAggregatedRules(role: ClusterRole, all: Iterable<ClusterRole>): PolicyRule[] | undefined {
  if (role.aggregationRule === undefined) return undefined;
  const selectors = (role.aggregationRule.clusterRoleSelectors ?? []).map(selectorFromLabelSelector);
  // Sort by name so that the result is deterministic.
  const others = [...all]
    .filter(({ metadata }) => metadata.name !== role.metadata.name)
    .sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1));
  const matching = selectors.flatMap((each) =>
    others.filter(({ metadata }) => selectorMatches(each, metadata.labels ?? {})),
  );
  const rules: PolicyRule[] = [];
  for (const each of new Set(matching)) {
    for (const rule of each.rules ?? []) {
      if (!rules.some((known) => semanticallyEqual(known, rule))) rules.push(rule);
    }
  }
  return semanticallyEqual(rules, role.rules ?? []) ? undefined : rules;
}
