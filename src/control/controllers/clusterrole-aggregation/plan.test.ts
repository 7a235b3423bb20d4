import { expect, test } from "bun:test";
import type { ClusterRole, PolicyRule } from "#api/types/rbac.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { planAggregatedRules } from "./plan.ts";

const rule = (resource: string): PolicyRule => ({ apiGroups: [""], resources: [resource], verbs: ["get"] });
const role = (name: string, labels: Record<string, string>, ...rules: PolicyRule[]): ClusterRole => {
  return { metadata: liveMeta({ name, labels }), rules };
};
const gathering = (...rules: PolicyRule[]): ClusterRole => ({
  // Its selector matches the role itself.
  ...role("all", { to: "all" }, ...rules),
  aggregationRule: { clusterRoleSelectors: [{ matchLabels: { to: "all" } }, { matchLabels: { also: "yes" } }] },
});
const others = [
  role("c", { also: "yes" }, rule("pods"), rule("nodes")),
  role("b", { to: "all", also: "yes" }, rule("pods")),
  role("a", { to: "other" }, rule("secrets")),
];

test("rules are ordered by role, without duplicates and without the role itself", () => {
  expect(planAggregatedRules(gathering(rule("old")), [gathering(rule("old")), ...others])).toEqual([
    rule("pods"),
    rule("nodes"),
  ]);
});

test("an up-to-date aggregated ClusterRole is not updated", () => {
  expect(planAggregatedRules(gathering(rule("pods"), rule("nodes")), others)).toBeUndefined();
  expect(planAggregatedRules(role("plain", {}, rule("pods")), others)).toBeUndefined();
});

test("rules are removed when their ClusterRole no longer matches the selector", () => {
  expect(planAggregatedRules(gathering(rule("pods")), [])).toEqual([]);
});
