import { expect, test } from "bun:test";
import type { ClusterRole, RoleBinding } from "#api/types/rbac.v1.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { reconciledBinding, reconciledRole } from "./reconcile-roles.ts";

const metadata = { name: "x", namespace: "a", labels: { l: "1" }, annotations: { a: "1" } };
const subject = { kind: "ServiceAccount", name: "web", namespace: "a" };
const roleRef = { apiGroup: "rbac.authorization.k8s.io", kind: "Role", name: "x" };
const wanted: RoleBinding = { metadata: namespacedMeta(metadata), roleRef, subjects: [subject] };

test.each(["kind", "name", "namespace"])("a required subject is added if the existing one differs in %s", (field) => {
  const other = { ...subject, [field]: "other" };
  expect(reconciledBinding({ ...wanted, subjects: [other] }, wanted)).toEqual({
    type: "update",
    object: { ...wanted, subjects: [other, subject] },
  });
  expect(reconciledBinding({ ...wanted, subjects: [other, subject] }, wanted)).toEqual({ type: "keep" });
});

test("a binding is reconciled unless autoupdate is false", () => {
  expect(reconciledBinding({ metadata: namespacedMeta({ name: "x", namespace: "a" }), roleRef }, wanted)).toEqual({
    type: "update",
    object: wanted,
  });
  expect(
    reconciledBinding(
      {
        metadata: namespacedMeta({ annotations: { "rbac.authorization.kubernetes.io/autoupdate": "false" } }),
        roleRef,
      },
      wanted,
    ),
  ).toEqual({ type: "keep" });
  expect(reconciledBinding(wanted, { metadata: namespacedMeta(metadata), roleRef })).toEqual({ type: "keep" });
});

test("a replacement binding keeps the name, namespace, labels and annotations", () => {
  expect(
    reconciledBinding({ metadata: { ...metadata, uid: "1" }, roleRef: { ...roleRef, name: "y" } }, wanted),
  ).toEqual({ type: "replace", object: wanted });
});

test("reconciliation adds all default rules to an empty role", () => {
  const role = {
    metadata: liveMeta(metadata),
    rules: [{ apiGroups: [""], resources: ["pods"], verbs: ["get", "list"] }],
  };
  expect(reconciledRole<ClusterRole>({ metadata: liveMeta(metadata) }, role)).toEqual(role);
});

test("an aggregated role keeps additional selectors", () => {
  const role = (...values: string[]) => ({
    metadata,
    aggregationRule: { clusterRoleSelectors: values.map((to) => ({ matchLabels: { to } })) },
  });
  expect(reconciledRole(role("mine", "a"), role("a", "b"))).toEqual(role("mine", "a", "b"));
});

test("reconciliation removes an unexpected aggregationRule from a built-in role", () => {
  const wanted: ClusterRole = { metadata: liveMeta({ name: "a" }), rules: [] };
  const aggregationRule = { clusterRoleSelectors: [{ matchLabels: { a: "b" } }] };
  expect(Object.keys(reconciledRole({ ...wanted, aggregationRule }, wanted)!)).toEqual(["metadata", "rules"]);
});

test("replacing a binding with a different roleRef drops its old subjects", () => {
  const binding = (role: string, user: string) => ({
    metadata: { name: "cluster-admin" },
    roleRef: { apiGroup: "", kind: "ClusterRole", name: role },
    subjects: [{ kind: "User", name: user }],
  });
  const wanted = binding("cluster-admin", "root");
  expect(reconciledBinding(binding("view", "jane"), wanted)).toEqual({ type: "replace", object: wanted });
});
