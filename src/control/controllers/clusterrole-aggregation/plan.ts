/** The rules of a ClusterRole with an aggregationRule: those of all ClusterRoles that its selectors match. */
import { selectorFromLabelSelector, selectorMatches, semanticallyEqual } from "#api/index.ts";
import type { ClusterRole, PolicyRule } from "#api/types/rbac.v1.ts";

/** Returns undefined if the role has no aggregationRule, or has the right rules already. */
export function planRules(role: ClusterRole, all: Iterable<ClusterRole>): PolicyRule[] | undefined {
  if (role.aggregationRule === undefined) return undefined;
  const selectors = (role.aggregationRule.clusterRoleSelectors ?? []).map(selectorFromLabelSelector);
  const matching = [...all].filter(
    ({ metadata }) =>
      metadata.name !== role.metadata.name && selectors.some((each) => selectorMatches(each, metadata.labels ?? {})),
  );
  const rules: PolicyRule[] = [];
  // The order is fixed, so that equal roles give equal rules.
  for (const each of matching.sort((a, b) => (a.metadata.name! < b.metadata.name! ? -1 : 1))) {
    for (const rule of each.rules ?? []) {
      if (!rules.some((known) => semanticallyEqual(known, rule))) rules.push(rule);
    }
  }
  return semanticallyEqual(rules, role.rules ?? []) ? undefined : rules;
}
