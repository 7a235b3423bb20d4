/**
 * Checks whether the rules that a user holds cover the rules that the user wants to grant.
 *
 * @see k8s.io/component-helpers/auth/rbac/validation
 */
import type { PolicyRule } from "#api/types/rbac.v1.ts";
import { ruleAllowsResourceName, includesOrWildcard, hasResource, matchesPath } from "./rule-match.ts";

/** Bounds a comparison, because a 1 kB rule can expand to millions of permissions. */
export interface RuleComparisonBudget {
  /** Remaining steps, roughly one per string comparison. If it ends below 0, the result is incomplete. */
  steps: number;
}

/**
 * Returns the individual permissions in `wanted` that no rule in `owned` covers. An individual permission is one verb
 * on one resource in one group with at most one name, or one verb on one path.
 */
export function uncoveredPolicyRules(
  owned: readonly PolicyRule[],
  wanted: readonly PolicyRule[],
  budget: RuleComparisonBudget = { steps: Infinity },
): PolicyRule[] {
  const missing: PolicyRule[] = [];
  const note = (right: PolicyRule): void => {
    budget.steps -= stepsOfMissingByte * formatPolicyRule(right).length;
    missing.push(right);
  };
  /** Yields each value with the subset of `rules` that allows it. `listOf` returns the list that `allows` reads. */
  function* narrowed(
    rules: readonly PolicyRule[],
    values: readonly string[] | undefined,
    listOf: (rule: PolicyRule) => readonly string[] | undefined,
    allows: (list: readonly string[], value: string, rule: PolicyRule) => boolean,
  ): Generator<readonly [value: string, rules: readonly PolicyRule[]]> {
    const cost = costOf(rules, listOf);
    budget.steps -= rules.length;
    for (const value of values ?? []) {
      if ((budget.steps -= cost) < 0) return;
      yield [value, rules.filter((rule) => allows(listOf(rule) ?? [], value, rule))];
    }
  }
  for (const { apiGroups, resources, verbs, resourceNames = [], nonResourceURLs } of wanted) {
    if (budget.steps < 0) break;
    for (const [group, ofGroup] of narrowed(owned, apiGroups, (rule) => rule.apiGroups, includesOrWildcard)) {
      for (const [resource, ofResource] of narrowed(ofGroup, resources, (rule) => rule.resources, hasResource)) {
        for (const [verb, ofVerb] of narrowed(ofResource, verbs, (rule) => rule.verbs, includesOrWildcard)) {
          const names = resourceNames.length > 0 ? resourceNames : [everyName];
          // The innermost loop dominates, so it neither allocates nor uses a generator.
          const cost = costOf(ofVerb, (rule) => rule.resourceNames);
          budget.steps -= ofVerb.length;
          for (const name of names) {
            if ((budget.steps -= cost) < 0) break;
            if (
              ofVerb.some((rule) =>
                name === everyName ? !rule.resourceNames?.length : ruleAllowsResourceName(rule, name),
              )
            )
              continue;
            const single = { apiGroups: [group], resources: [resource], verbs: [verb] };
            note(name === everyName ? single : { ...single, resourceNames: [name] });
          }
        }
      }
    }
    for (const [verb, ofVerb] of narrowed(owned, nonResourceURLs && verbs, (rule) => rule.verbs, includesOrWildcard)) {
      const hasPath = (_: unknown, path: string, rule: PolicyRule) => matchesPath(rule, verb, path);
      for (const [path, covering] of narrowed(ofVerb, nonResourceURLs, (rule) => rule.nonResourceURLs, hasPath)) {
        if (covering.length === 0) note({ nonResourceURLs: [path], verbs: [verb] });
      }
    }
  }
  return missing;
}

/** Differs from the empty name, which a rule can list to allow only requests without a name. */
const everyName = null;

/** The cost of examining one value or one rule, in string comparisons. */
const stepsOfValue = 50;
const stepsOfRule = 4;
/** Missing permissions are charged by size, because they go into an error message that must stay small. */
const stepsOfMissingByte = 100;

/** Returns the steps needed to test one value against `rules`. */
const costOf = (rules: readonly PolicyRule[], listOf: (rule: PolicyRule) => readonly string[] | undefined): number =>
  rules.reduce((sum, rule) => sum + stepsOfRule + (listOf(rule)?.length ?? 0), stepsOfValue);

/** Joins rules that differ only in their verbs. */
export function compactRules(rules: readonly PolicyRule[]): PolicyRule[] {
  const joined = new Map<string, PolicyRule>();
  const compact: PolicyRule[] = [];
  for (const rule of rules) {
    const key = simpleKey(rule);
    const known = key === undefined ? undefined : joined.get(key);
    if (known !== undefined) {
      known.verbs = [...known.verbs, ...rule.verbs.filter((verb) => !known.verbs.includes(verb))];
      continue;
    }
    const copy = { ...rule };
    compact.push(copy);
    if (key !== undefined) joined.set(key, copy);
  }
  return compact;
}

function simpleKey({ apiGroups = [], resources = [], resourceNames = [], nonResourceURLs = [] }: PolicyRule) {
  const isSimple = apiGroups.length === 1 && resources.length === 1 && resourceNames.length <= 1;
  if (!isSimple || nonResourceURLs.length > 0) return undefined;
  return JSON.stringify([apiGroups, resources, resourceNames]);
}

/** Returns a text such as `{APIGroups:[""], Resources:["pods"], Verbs:["get" "list"]}`, as in upstream's messages. */
export function formatPolicyRule(rule: PolicyRule): string {
  const parts = [
    ["APIGroups", rule.apiGroups],
    ["Resources", rule.resources],
    ["NonResourceURLs", rule.nonResourceURLs],
    ["ResourceNames", rule.resourceNames],
    ["Verbs", rule.verbs],
  ] as const;
  return `{${parts.flatMap(([name, list]) => (list?.length ? [`${name}:${quotedList(list)}`] : [])).join(", ")}}`;
}

/** Returns a text such as `["a" "b"]`. */
export const quotedList = (list: readonly string[]): string =>
  `[${list.map((each) => JSON.stringify(each)).join(" ")}]`;
