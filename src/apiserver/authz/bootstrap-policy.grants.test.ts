/**
 * Compares everything that the built-in roles grant with the reviewed table in `bootstrap-policy.txt`. After a deliberate
 * change, run this file with `UPDATE=1` and review the diff.
 */
import { expect, test } from "bun:test";
import type { ClusterRole, PolicyRule, RoleBinding } from "#api/types/rbac.v1.ts";
import { bootstrapPolicy } from "./bootstrap-policy.ts";

const table = Bun.file(new URL("bootstrap-policy.txt", import.meta.url));
const policy = bootstrapPolicy(
  new Map([
    [
      "example",
      [
        { apiGroups: ["apps"], resources: ["replicasets"], verbs: ["create"] },
        { apiGroups: [""], resources: ["secrets"], verbs: ["get"], resourceNames: ["own"] },
      ],
    ],
  ]),
);
const roles = [...policy.clusterRoles, ...policy.roles];
const bindings = [...policy.clusterRoleBindings, ...policy.roleBindings];
const nameOf = ({ namespace, name }: { namespace?: string; name?: string }) =>
  namespace === undefined ? name : `${namespace}/${name}`;

function ruleLines({
  verbs,
  apiGroups = [],
  resources = [],
  resourceNames,
  nonResourceURLs = [],
}: PolicyRule): string[] {
  const targets = [...apiGroups.map((group) => `[${group}] ${resources.join(" ")}`), ...nonResourceURLs];
  return targets.map(
    (target) => `${verbs.join(" ")}: ${target}${resourceNames ? ` named ${resourceNames.join(" ")}` : ""}`,
  );
}

const roleText = ({ metadata, rules = [], aggregationRule }: ClusterRole): string =>
  [
    `role ${nameOf(metadata)}`,
    ...Object.entries(metadata.labels!)
      .filter(([key]) => key !== "kubernetes.io/bootstrapping")
      .map(([key, value]) => `label ${key}=${value}`),
    ...(aggregationRule?.clusterRoleSelectors ?? []).map((selector) => `aggregates ${JSON.stringify(selector)}`),
    ...rules.flatMap(ruleLines),
  ].join("\n  ");

const bindingText = ({ metadata, roleRef, subjects = [] }: RoleBinding): string =>
  [
    `binding ${nameOf(metadata)} of ${roleRef.kind} ${roleRef.name}`,
    ...subjects.map((each) => `${each.kind} ${nameOf(each)}`),
  ].join("\n  ");

test("the built-in roles and bindings grant exactly what the reviewed table lists", async () => {
  const actual = `${[...roles.map(roleText), ...bindings.map(bindingText)].join("\n")}\n`;
  if (process.env["UPDATE"]) await table.write(actual);
  expect(actual).toBe(await table.text());
});

test("every built-in role and binding is marked for automatic updates", () => {
  for (const { metadata } of [...roles, ...bindings])
    expect(metadata).toMatchObject({
      labels: { "kubernetes.io/bootstrapping": "rbac-defaults" },
      annotations: { "rbac.authorization.kubernetes.io/autoupdate": "true" },
    });
});

test("view cannot write, read Secrets or reach into pods, and edit cannot use RBAC", () => {
  const rulesOf = (role: string) =>
    roles.find(({ metadata }) => metadata.name === `system:aggregate-to-${role}`)!.rules!;
  expect(new Set(rulesOf("view").flatMap(({ verbs }) => verbs))).toEqual(new Set(["get", "list", "watch"]));
  expect(
    rulesOf("view")
      .flatMap(({ resources }) => resources)
      .join(),
  ).not.toMatch(/\*|secrets|\/(exec|attach|proxy|portforward)/);
  expect(
    rulesOf("edit")
      .flatMap(({ apiGroups }) => apiGroups)
      .join(),
  ).not.toMatch(/\*|rbac/);
});
