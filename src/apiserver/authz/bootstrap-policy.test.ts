import { describe, expect, test } from "bun:test";
import { type Draft, findResource, validateForCreate } from "#api/index.ts";
import type { ClusterRole, ClusterRoleBinding, PolicyRule, RoleBinding } from "#api/types/rbac.v1.ts";
import type { UserInfo } from "../types.ts";
import { bootstrapPolicy } from "./bootstrap-policy.ts";
import { createAuthorizer } from "./authorizer.ts";
import { createRbacAuthorizer } from "./rbac-authorizer.ts";
import { RbacIndex } from "./rbac-index.ts";
import { reconciledBinding, reconciledRole } from "./reconcile-roles.ts";
import { rbacGroup } from "./rbac-index.ts";

const controllers = new Map([
  ["deployment-controller", [{ apiGroups: ["apps"], resources: ["replicasets"], verbs: ["create"] }]],
]);
const policy = bootstrapPolicy(controllers);

const index = new RbacIndex();
for (const each of [...policy.clusterRoles, ...policy.roles]) index.setRole(each);
for (const each of [...policy.clusterRoleBindings, ...policy.roleBindings]) index.setBinding(each);
const authorizer = createAuthorizer(() => [createRbacAuthorizer(index)]);

const user = (username: string, ...groups: string[]): UserInfo => ({ username, groups });
const users = {
  anonymous: user("system:anonymous", "system:unauthenticated"),
  jane: user("jane", "system:authenticated"),
  manager: user("system:kube-controller-manager", "system:authenticated"),
  scheduler: user("system:kube-scheduler", "system:authenticated"),
  proxy: user("system:kube-proxy", "system:authenticated"),
  dns: user("system:dns", "system:authenticated"),
  deployments: user("system:serviceaccount:kube-system:deployment-controller", "system:authenticated"),
  account: user("system:serviceaccount:a:x", "system:serviceaccounts", "system:authenticated"),
  monitoring: user("prometheus", "system:monitoring", "system:authenticated"),
} as const;

describe("built-in identities", () => {
  test.each([
    ["anonymous", "get /version", true],
    ["anonymous", "get /healthz", true],
    ["anonymous", "get /api", false],
    ["jane", "get /api/v1", true],
    ["jane", "get /openapi/v3/apis/apps/v1", true],
    ["jane", "get /metrics", false],
    ["jane", "create authorization.k8s.io|selfsubjectaccessreviews", true],
    ["jane", "create authorization.k8s.io|subjectaccessreviews", false],
    ["jane", "get |pods", false],
    ["monitoring", "get /metrics", true],
    ["account", "get /openid/v1/jwks", true],
    ["account", "list |configmaps", false],
    ["manager", "watch example.com|things", true],
    ["manager", "delete apps|deployments", false],
    ["deployments", "create apps|replicasets", true],
    ["deployments", "create |pods", false],
    ["scheduler", "create |pods/binding", true],
    ["scheduler", "patch |pods/status", true],
    ["scheduler", "update |pods", false],
    ["scheduler", "list |secrets", false],
    ["proxy", "watch discovery.k8s.io|endpointslices", true],
    ["proxy", "list |pods", true],
    ["proxy", "list |secrets", false],
    ["dns", "list |services", true],
    ["dns", "update |services", false],
  ] as const)("%s may %s: %p", async (who, what, allowed) => {
    const [verb = "", of = ""] = what.split(" ");
    const [group = "", resource = ""] = of.split("|");
    const asked = of.startsWith("/")
      ? ({ type: "path", verb, path: of } as const)
      : ({ type: "resource", verb, group, resource, namespace: "", name: "" } as const);
    expect((await authorizer.authorize(users[who], asked)).allowed).toBe(allowed);
  });
});

test("every built-in role and binding is valid", () => {
  for (const [plural, objects] of Object.entries({
    clusterroles: policy.clusterRoles,
    clusterrolebindings: policy.clusterRoleBindings,
    roles: policy.roles,
    rolebindings: policy.roleBindings,
  })) {
    const definition = findResource({ group: rbacGroup, version: "v1", plural })!;
    for (const object of objects) {
      expect({ name: object.metadata.name, errors: validateForCreate(definition, structuredClone(object)) }).toEqual({
        name: object.metadata.name,
        errors: [],
      });
    }
  }
});

test("every ClusterRole in a binding exists", () => {
  const names = new Set(policy.clusterRoles.map(({ metadata }) => metadata.name));
  const dangling = policy.clusterRoleBindings.filter(({ roleRef }) => !names.has(roleRef.name));
  expect(dangling).toEqual([]);
});

describe("reconciling a built-in role", () => {
  const wanted = policy.clusterRoles.find(({ metadata }) => metadata.name === "system:kube-scheduler")!;
  const changed = (change: (role: Draft<ClusterRole>) => void): Draft<ClusterRole> => {
    const role = structuredClone(wanted);
    change(role);
    return role;
  };

  test("leaves an up-to-date role unchanged", () => {
    expect(reconciledRole(structuredClone(wanted), wanted)).toBeUndefined();
  });

  test("adds missing rules and keeps extra rules", () => {
    const extra = { verbs: ["get"], apiGroups: [""], resources: ["secrets"] };
    const present = changed((role) => {
      role.rules = [extra, ...role.rules!.slice(1)];
      role.metadata.labels = { mine: "yes" };
    });
    const next = reconciledRole(present, wanted)!;
    expect(next.rules![0]).toEqual(extra);
    expect(next.metadata.labels).toEqual({ "kubernetes.io/bootstrapping": "rbac-defaults", mine: "yes" });
    expect(reconciledRole(next, wanted)).toBeUndefined();
  });

  test("changes nothing when autoupdate is false", () => {
    const present = changed((role) => {
      role.rules = [];
      role.metadata.annotations = { "rbac.authorization.kubernetes.io/autoupdate": "false" };
    });
    expect(reconciledRole(present, wanted)).toBeUndefined();
  });

  test("keeps the rules of an aggregated role", () => {
    const view = policy.clusterRoles.find(({ metadata }) => metadata.name === "view")!;
    const gathered = { ...structuredClone(view), rules: [{ verbs: ["get"], apiGroups: [""], resources: ["pods"] }] };
    expect(reconciledRole<Draft<ClusterRole>>(gathered, view)).toBeUndefined();
    expect(
      reconciledRole<Draft<ClusterRole>>({ metadata: gathered.metadata, rules: gathered.rules }, view),
    ).toMatchObject({
      rules: gathered.rules,
      aggregationRule: view.aggregationRule!,
    });
  });
});

describe("reconciling a built-in binding", () => {
  const wanted = policy.clusterRoleBindings.find(({ metadata }) => metadata.name === "system:discovery")!;
  const outsider = { kind: "User", apiGroup: rbacGroup, name: "outsider" };

  test("adds missing subjects", () => {
    const present: Draft<ClusterRoleBinding> = { ...structuredClone(wanted), subjects: [outsider] };
    const step = reconciledBinding(present, wanted);
    expect(step).toMatchObject({ type: "update", object: { subjects: [outsider, ...wanted.subjects!] } });
  });

  test("replaces a binding with a different roleRef", () => {
    const present = structuredClone(wanted);
    present.roleRef.name = "cluster-admin";
    present.metadata.uid = "old";
    const step = reconciledBinding(present, wanted);
    expect(step).toMatchObject({ type: "replace", object: { roleRef: wanted.roleRef } });
    expect(step.type === "replace" && step.object.metadata.uid).toBeUndefined();
  });
});

/**
 * Compares everything that the built-in roles grant with the reviewed table in `bootstrap-policy.txt`. After a deliberate
 * change, run this file with `UPDATE=1` and review the diff.
 */
describe("the bootstrap policy", () => {
  const table = Bun.file(new URL("bootstrap-policy.txt", import.meta.url));
  const complete = bootstrapPolicy(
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
  const roles = [...complete.clusterRoles, ...complete.roles];
  const bindings = [...complete.clusterRoleBindings, ...complete.roleBindings];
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

  const roleText = ({ metadata, rules = [], aggregationRule }: Draft<ClusterRole>): string =>
    [
      `role ${nameOf(metadata)}`,
      ...Object.entries(metadata.labels!)
        .filter(([key]) => key !== "kubernetes.io/bootstrapping")
        .map(([key, value]) => `label ${key}=${value}`),
      ...(aggregationRule?.clusterRoleSelectors ?? []).map((selector) => `aggregates ${JSON.stringify(selector)}`),
      ...rules.flatMap(ruleLines),
    ].join("\n  ");

  const bindingText = ({ metadata, roleRef, subjects = [] }: Draft<RoleBinding>): string =>
    [
      `binding ${nameOf(metadata)} of ${roleRef.kind} ${roleRef.name}`,
      ...subjects.map((each) => `${each.kind} ${nameOf(each)}`),
    ].join("\n  ");

  test("the built-in roles and bindings grant exactly what the reviewed table lists", async () => {
    const actual = `${[...roles.map(roleText), ...bindings.map(bindingText)].join("\n")}\n`;
    if (process.env["UPDATE"]) await table.write(actual);
    expect(actual).toBe(await table.text());
  });

  test("every built-in role and binding has the autoupdate annotation", () => {
    for (const { metadata } of [...roles, ...bindings])
      expect(metadata).toMatchObject({
        labels: { "kubernetes.io/bootstrapping": "rbac-defaults" },
        annotations: { "rbac.authorization.kubernetes.io/autoupdate": "true" },
      });
  });

  test("the view role cannot write, read Secrets or connect to pods, and the edit role cannot access RBAC", () => {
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
});
