/** Granting and holding permissions must agree: a user whose rules cover a rule may do everything that it allows. */
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type { PolicyRule } from "#api/types/rbac.v1.ts";
import { compactRules, uncoveredPolicyRules } from "./rule-cover.ts";
import { ruleAllowsResourceName, matchesPath, matchesResource } from "./rule-match.ts";

const some = (...values: string[]) => fc.uniqueArray(fc.constantFrom(...values), { minLength: 1, maxLength: 3 });
const resourceRule: fc.Arbitrary<PolicyRule> = fc.record(
  {
    verbs: some("get", "list", "*"),
    apiGroups: some("", "apps", "*"),
    resources: some("pods", "pods/log", "deployments", "deployments/scale", "*/scale", "*"),
    resourceNames: fc.uniqueArray(fc.constantFrom("a", "b"), { maxLength: 2 }),
  },
  { requiredKeys: ["verbs", "apiGroups", "resources"] },
);
const pathRule: fc.Arbitrary<PolicyRule> = fc.record({
  verbs: some("get", "post", "*"),
  nonResourceURLs: some("/a", "/a/*", "/a/b", "/c*", "*"),
});
const rules = fc.array(fc.oneof(resourceRule, pathRule), { maxLength: 4 });

const requests = ["get", "list", "delete"].flatMap((verb) => [
  ...["", "apps", "batch"].flatMap((group) =>
    ["pods", "pods/log", "deployments", "deployments/scale", "jobs/scale", "nodes"].flatMap((resource) =>
      ["", "a", "b", "c"].map((name) => ({ verb, group, resource, name })),
    ),
  ),
]);
const paths = ["get", "post"].flatMap((verb) =>
  ["/a", "/a/b", "/a/b/c", "/c", "/cd", "/e"].map((path) => ({ verb, path })),
);

function allowed(held: readonly PolicyRule[]): string[] {
  const resources = requests.filter((asked) =>
    held.some((rule) => matchesResource(rule, asked) && ruleAllowsResourceName(rule, asked.name)),
  );
  const urls = paths.filter(({ verb, path }) => held.some((rule) => matchesPath(rule, verb, path)));
  return [...resources, ...urls].map((asked) => JSON.stringify(asked));
}

test("if rules cover other rules, they allow every request that the covered rules allow", async () => {
  await fc.assert(
    fc.property(rules, rules, (owned, wanted) => {
      if (uncoveredPolicyRules(owned, wanted).length > 0) return;
      const own = new Set(allowed(owned));
      expect(allowed(wanted).filter((asked) => !own.has(asked))).toEqual([]);
    }),
    { numRuns: 500 },
  );
});

test("adding the missing rules gives full coverage, and rule coverage is reflexive", async () => {
  await fc.assert(
    fc.property(rules, rules, (owned, wanted) => {
      const missing = compactRules(uncoveredPolicyRules(owned, wanted));
      expect(uncoveredPolicyRules([...owned, ...missing], wanted)).toEqual([]);
      expect(uncoveredPolicyRules(wanted, wanted)).toEqual([]);
    }),
    { numRuns: 500 },
  );
});

test("resourceNames comparisons count toward the rule coverage cost budget", () => {
  const names = Array.from({ length: 1_000 }, (_, index) => `name-${index}`);
  const named = { apiGroups: [""], resources: ["pods"], verbs: ["get"], resourceNames: names };
  const isWithinBudget = (owned: PolicyRule) => {
    const budget = { steps: 100_000 };
    uncoveredPolicyRules([owned], [named], budget);
    return budget.steps >= 0;
  };
  expect(isWithinBudget({ ...named, resourceNames: [] })).toBe(true);
  expect(isWithinBudget(named)).toBe(false);
});
