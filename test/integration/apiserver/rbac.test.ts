import { describe, expect, test } from "bun:test";
import type { UserInfo } from "#apiserver/index.ts";
import { configMap, defaultConfigMapsPath, mergePatch } from "./fixtures.ts";
import { startServer, type TestResponse, type TestServer } from "./harness.ts";

const rbac = "/apis/rbac.authorization.k8s.io/v1";
const roles = `${rbac}/namespaces/default/roles`;
const roleBindings = `${rbac}/namespaces/default/rolebindings`;
const clusterRoles = `${rbac}/clusterroles`;
const clusterRoleBindings = `${rbac}/clusterrolebindings`;

const jane: UserInfo = { username: "jane", groups: ["developers"] };
const as = { user: jane };
const readPods = { apiGroups: [""], resources: ["pods"], verbs: ["get", "list"] };
const manageRoles = {
  apiGroups: ["rbac.authorization.k8s.io"],
  resources: ["roles", "rolebindings", "clusterroles", "clusterrolebindings"],
  verbs: ["create", "update", "patch"],
};

const role = (name: string, ...rules: object[]) => ({ metadata: { name }, rules });
const binding = (name: string, kind: string, of: string, ...subjects: object[]) => {
  return { metadata: { name }, roleRef: { kind, name: of }, subjects };
};
const user = (name: string) => ({ kind: "User", name });
const outcome = ({ code, body }: TestResponse) => (code < 300 ? code : `${code} ${body.reason}: ${body.message}`);

/** Binds a new ClusterRole to the user jane. */
async function give(api: TestServer, name: string, ...rules: object[]): Promise<void> {
  expect((await api.call("POST", clusterRoles, role(name, ...rules))).code).toBe(201);
  expect((await api.call("POST", clusterRoleBindings, binding(name, "ClusterRole", name, user("jane")))).code).toBe(
    201,
  );
}

test("a binding grants permissions until it is deleted", async () => {
  await using api = await startServer();
  const list = async () => (await api.call("GET", defaultConfigMapsPath, undefined, as)).code;
  expect(await list()).toBe(403);
  await api.call("POST", roles, role("r", { apiGroups: [""], resources: ["configmaps"], verbs: ["list"] }));
  await api.call("POST", roleBindings, binding("b", "Role", "r", { kind: "Group", name: "developers" }));
  expect(await list()).toBe(200);
  expect((await api.call("GET", "/api/v1/configmaps", undefined, as)).code).toBe(403);
  expect((await api.call("POST", defaultConfigMapsPath, configMap("a"), as)).code).toBe(403);
  await api.call("DELETE", `${roles}/r`);
  expect(outcome(await api.call("GET", defaultConfigMapsPath, undefined, as))).toBe(
    '403 Forbidden: configmaps is forbidden: User "jane" cannot list resource "configmaps" in API group "" in the namespace "default": RBAC: role.rbac.authorization.k8s.io "r" not found',
  );
});

describe("a user cannot grant permissions that the user does not hold", () => {
  test("in a role", async () => {
    await using api = await startServer();
    await give(api, "manager", manageRoles);
    expect(outcome(await api.call("POST", roles, role("r", readPods), as))).toBe(
      '403 Forbidden: roles.rbac.authorization.k8s.io "r" is forbidden: user "jane" (groups=["developers" "system:authenticated"]) is attempting to grant RBAC permissions not currently held:\n{APIGroups:[""], Resources:["pods"], Verbs:["get" "list"]}',
    );
    await give(api, "reader", readPods);
    expect(outcome(await api.call("POST", roles, role("r", readPods), as))).toBe(201);
    const more = { rules: [readPods, { apiGroups: [""], resources: ["secrets"], verbs: ["get"] }] };
    const patched = await api.call("PATCH", `${roles}/r`, more, { ...as, ...mergePatch });
    expect([patched.code, patched.body.message]).toEqual([
      403,
      expect.stringContaining('not currently held:\n{APIGroups:[""], Resources:["secrets"], Verbs:["get"]}'),
    ]);
  });

  test("unless they have the escalate verb", async () => {
    await using api = await startServer();
    await give(api, "manager", manageRoles, { ...manageRoles, verbs: ["escalate"] });
    expect(outcome(await api.call("POST", clusterRoles, role("all", { ...readPods, verbs: ["*"] }), as))).toBe(201);
  });

  test("by a binding", async () => {
    await using api = await startServer();
    await give(api, "manager", manageRoles);
    const toAdmin = binding("b", "ClusterRole", "cluster-admin", user("jane"));
    for (const path of [roleBindings, clusterRoleBindings]) {
      const { code, body } = await api.call("POST", path, toAdmin, as);
      expect([code, body.message]).toEqual([
        403,
        expect.stringContaining(
          'is attempting to grant RBAC permissions not currently held:\n{APIGroups:["*"], Resources:["*"], Verbs:["*"]}\n{NonResourceURLs:["*"], Verbs:["*"]}',
        ),
      ]);
    }
    expect(outcome(await api.call("POST", roleBindings, binding("b", "ClusterRole", "gone", user("jane")), as))).toBe(
      '404 NotFound: clusterroles.rbac.authorization.k8s.io "gone" not found',
    );
  });

  test("unless they have the bind verb on that role", async () => {
    await using api = await startServer();
    const bindView = { ...manageRoles, resources: ["clusterroles"], verbs: ["bind"], resourceNames: ["cluster-admin"] };
    await give(api, "manager", manageRoles, bindView);
    const bound = await api.call("POST", roleBindings, binding("b", "ClusterRole", "cluster-admin", user("tom")), as);
    expect(outcome(bound)).toBe(201);
    const other = await api.call("POST", roleBindings, binding("c", "ClusterRole", "system:node", user("tom")), as);
    expect(other.code).toBe(403);
  });

  test("through an aggregated role", async () => {
    await using api = await startServer();
    await give(api, "manager", manageRoles);
    const gathering = {
      ...role("g"),
      aggregationRule: { clusterRoleSelectors: [{ matchLabels: { "kubernetes.io/bootstrapping": "rbac-defaults" } }] },
    };
    expect(outcome(await api.call("POST", clusterRoles, gathering, as))).toBe(
      '403 Forbidden: clusterroles.rbac.authorization.k8s.io "g" is forbidden: must have cluster-admin privileges to use the aggregationRule',
    );
  });

  test("by relying on the permissions of users that they can impersonate", async () => {
    await using api = await startServer();
    await give(api, "manager", manageRoles);
    const headers = { "impersonate-user": "jane" };
    const { code } = await api.call("POST", roles, role("r", readPods), { headers });
    expect(code).toBe(403);
  });
});

test("a deleted or reduced bootstrap role is reconciled at startup", async () => {
  await using first = await startServer();
  const { storage } = first;
  await first.call("DELETE", `${clusterRoles}/system:discovery`);
  await first.call("PATCH", `${clusterRoles}/system:basic-user`, { rules: [] }, mergePatch);
  await first.call("DELETE", `${clusterRoleBindings}/cluster-admin`);
  await using second = await startServer({ storage });
  const { body } = await second.call("GET", `${clusterRoles}/system:basic-user`);
  expect(body.rules.flatMap((rule: { resources: string[] }) => rule.resources)).toEqual([
    "selfsubjectaccessreviews",
    "selfsubjectrulesreviews",
    "selfsubjectreviews",
  ]);
  expect(body.metadata.annotations).toEqual({ "rbac.authorization.kubernetes.io/autoupdate": "true" });
  for (const path of [`${clusterRoles}/system:discovery`, `${clusterRoleBindings}/cluster-admin`]) {
    expect((await second.call("GET", path)).code).toBe(200);
  }
});

describe("SubjectAccessReview", () => {
  const path = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
  const local = "/apis/authorization.k8s.io/v1/namespaces/default/localsubjectaccessreviews";
  const resourceAttributes = { verb: "get", resource: "pods", namespace: "default", name: "p" };

  test("returns a reason for users, groups and non-resource URLs", async () => {
    await using api = await startServer();
    await give(api, "reader", readPods);
    const ask = async (spec: object, at = path) => (await api.call("POST", at, { spec })).body;
    expect((await ask({ user: "jane", resourceAttributes })).status).toEqual({
      allowed: true,
      reason: 'RBAC: allowed by ClusterRoleBinding "reader" of ClusterRole "reader" to User "jane"',
    });
    expect((await ask({ user: "tom", resourceAttributes })).status).toEqual({ allowed: false });
    expect((await ask({ user: "root", groups: ["system:masters"], resourceAttributes })).status).toEqual({
      allowed: true,
    });
    const nonResourceAttributes = { verb: "get", path: "/version" };
    expect((await ask({ groups: ["system:authenticated"], nonResourceAttributes })).status.allowed).toBe(true);
    expect((await ask({ user: "jane", resourceAttributes }, local)).status.allowed).toBe(true);
  });

  test.each([
    [path, { resourceAttributes }, "spec.user: Invalid value"],
    [path, { user: "jane" }, "spec.resourceAttributes: Invalid value"],
    [
      local,
      { user: "jane", resourceAttributes: { ...resourceAttributes, namespace: "other" } },
      "must match metadata.namespace",
    ],
    [local, { user: "jane", nonResourceAttributes: {} }, "disallowed on this kind of request"],
  ])("%s %p is rejected", async (at, spec, message) => {
    await using api = await startServer();
    const { code, body } = await api.call("POST", at, { spec });
    expect([code, body.message]).toEqual([422, expect.stringContaining(message)]);
  });
});

test("an admission policy's author needs read access to its params", async () => {
  await using api = await startServer();
  const group = "admissionregistration.k8s.io";
  await give(api, "manager", { apiGroups: [group], resources: ["*"], verbs: ["*"] });
  const path = `/apis/${group}/v1/validatingadmissionpolicies`;
  const policy = (name: string) => ({
    metadata: { name },
    spec: {
      paramKind: { apiVersion: "v1", kind: "Secret" },
      matchConstraints: {
        resourceRules: [{ apiGroups: [""], apiVersions: ["v1"], resources: ["pods"], operations: ["CREATE"] }],
      },
      validations: [{ expression: "false", messageExpression: "string(params.data)" }],
    },
  });
  const binding = (name: string, paramRef: object) => ({
    metadata: { name },
    spec: { policyName: "p", validationActions: ["Deny"], paramRef: { parameterNotFoundAction: "Deny", ...paramRef } },
  });
  const bind = async (name: string, paramRef: object) =>
    outcome(await api.call("POST", `/apis/${group}/v1/validatingadmissionpolicybindings`, binding(name, paramRef), as));
  const who = "user &{jane  [developers system:authenticated] map[]}";

  expect(outcome(await api.call("POST", path, policy("p"), as))).toBe(
    `422 Invalid: ValidatingAdmissionPolicy.${group} "p" is invalid: spec.paramKind: Forbidden: ${who} must have "get" permission on all objects of the referenced paramKind (kind=Secret, apiVersion=v1)`,
  );
  await api.call("POST", path, policy("p"));
  const refusal = (verb: string) =>
    `422 Invalid: ValidatingAdmissionPolicyBinding.${group} "b" is invalid: spec.paramRef: Forbidden: ${who} does not have "${verb}" permission on the object referenced by paramRef`;
  const one = { name: "x", namespace: "default" };
  const all = { selector: {} };
  expect(await bind("b", one)).toBe(refusal("get"));
  expect(await bind("b", all)).toBe(refusal("list"));
  await give(api, "reader", { apiGroups: [""], resources: ["secrets"], verbs: ["get"] });
  expect(await bind("b", one)).toBe(201);
  expect(await bind("c", all)).toStartWith("422");
  expect(outcome(await api.call("POST", path, policy("q"), as))).toBe(201);
});
