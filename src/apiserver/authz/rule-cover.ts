/** Whether the rules that a user holds cover the rules that the user wants to grant. */
import type { PolicyRule } from "#api/types/rbac.v1.ts";
import { allowsName, matchesPath, matchesResource } from "./rule-match.ts";

/** Returns the single rights in `wanted` that no rule of `owned` covers. */
export function missingRules(owned: readonly PolicyRule[], wanted: readonly PolicyRule[]): PolicyRule[] {
  const singles = wanted.flatMap(breakDown);
  return singles.filter((single) => !owned.some((rule) => covers(rule, single)));
}

/**
 * Splits a rule into single rights: one verb on one resource of one group with at most one name, or one verb on one
 * path.
 */
function breakDown(rule: PolicyRule): PolicyRule[] {
  const singles: PolicyRule[] = [];
  for (const verb of rule.verbs) {
    for (const group of rule.apiGroups ?? []) {
      for (const resource of rule.resources ?? []) {
        const single = { apiGroups: [group], resources: [resource], verbs: [verb] };
        const names = rule.resourceNames ?? [];
        if (names.length === 0) singles.push(single);
        else for (const name of names) singles.push({ ...single, resourceNames: [name] });
      }
    }
    for (const path of rule.nonResourceURLs ?? []) singles.push({ nonResourceURLs: [path], verbs: [verb] });
  }
  return singles;
}

function covers(
  owned: PolicyRule,
  { verbs, apiGroups, resources, resourceNames, nonResourceURLs }: PolicyRule,
): boolean {
  const [verb = ""] = verbs;
  const path = nonResourceURLs?.[0];
  if (path !== undefined) return matchesPath(owned, verb, path);
  const group = apiGroups?.[0] ?? "";
  const resource = resources?.[0] ?? "";
  return matchesResource(owned, { verb, group, resource }) && allowsName(owned, resourceNames?.[0] ?? "");
}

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
export function ruleText(rule: PolicyRule): string {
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
