import { describe, expect, test } from "bun:test";
import type { PolicyRule, Subject } from "#api/types/rbac.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import type { UserInfo } from "../types.ts";
import { accessDeniedError, type Attributes } from "./attributes.ts";
import { createAuthorizer } from "./authorizer.ts";
import { createRbacAuthorizer } from "./rbac-authorizer.ts";
import { RbacIndex } from "./rbac-index.ts";
import { compactRules, uncoveredPolicyRules, formatPolicyRule } from "./rule-cover.ts";

/** `verb group/resource namespace name` or `verb /path`; a dash stands for nothing. */
function attributes(text: string): Attributes {
  const [verb = "", of = "", namespace = "-", name = "-"] = text.split(" ");
  if (of.startsWith("/")) return { type: "path", verb, path: of };
  const [group = "", resource = ""] = of.split("|");
  const orNothing = (word: string) => (word === "-" ? "" : word);
  return { type: "resource", verb, group, resource, namespace: orNothing(namespace), name: orNothing(name) };
}

/** `verbs group|resources names` or `verbs /paths`, words separated by commas. */
function rule(text: string): PolicyRule {
  const [verbs = "", of = "", names] = text.split(" ");
  if (of.startsWith("/")) return { verbs: verbs.split(","), nonResourceURLs: of.split(",") };
  const [group = "", resources = ""] = of.split("|");
  const rest = names === undefined ? {} : { resourceNames: names.split(",") };
  return { verbs: verbs.split(","), apiGroups: group.split(","), resources: resources.split(","), ...rest };
}

const apiGroup = "rbac.authorization.k8s.io";
const jane: Subject = { kind: "User", apiGroup, name: "jane" };
const testers: Subject = { kind: "Group", apiGroup, name: "testers" };

const users = {
  admin: { username: "root", groups: ["system:masters"] },
  jane: { username: "jane", groups: [] },
  tom: { username: "tom", groups: ["testers", "system:authenticated"] },
  web: { username: "system:serviceaccount:shop:web", groups: ["system:serviceaccounts"] },
  /** This user has the same name as a group with permissions. */
  testers: { username: "testers", groups: [] },
} as const satisfies Record<string, UserInfo>;

function indexed(): RbacIndex {
  const index = new RbacIndex();
  const role = (name: string, ...rules: string[]) =>
    index.setRole({ metadata: liveMeta({ name }), rules: rules.map(rule) });
  const bind = (name: string, namespace: string, roleRef: string, ...subjects: Subject[]) => {
    const [kind = "", of = ""] = roleRef.split("/");
    const metadata = { name, ...(namespace ? { namespace } : {}) };
    index.setBinding({ metadata: liveMeta(metadata), roleRef: { apiGroup, kind, name: of }, subjects });
  };
  role("reader", "get,list,watch |pods,pods/log", "get /logs,/metrics/*");
  role("scaler", "* */scale", "patch,update apps|*/scale");
  role("one-secret", "get,update,list |secrets s1");
  role("anything", "* *|*");
  index.setRole({ metadata: liveMeta({ name: "local", namespace: "shop" }), rules: [rule("create |configmaps")] });
  bind("readers", "", "ClusterRole/reader", testers);
  bind("scaling", "", "ClusterRole/scaler", jane);
  bind("secret", "shop", "ClusterRole/one-secret", jane);
  bind("web", "shop", "Role/local", { kind: "ServiceAccount", name: "web" });
  bind("owner", "play", "ClusterRole/anything", { kind: "ServiceAccount", name: "web", namespace: "shop" });
  bind("dangling", "shop", "Role/gone", jane);
  return index;
}

describe("a role allows", () => {
  const authorizer = createAuthorizer(() => [createRbacAuthorizer(indexed())]);

  test.each([
    ["admin", "delete |secrets kube-system s", true],
    ["tom", "get |pods a p", true],
    ["tom", "list |pods", true],
    ["tom", "get |pods/log a p", true],
    ["tom", "get |pods/exec a p", false],
    ["tom", "get apps|pods a p", false],
    ["tom", "delete |pods a p", false],
    ["tom", "get /logs", true],
    ["tom", "get /logs/x", false],
    ["tom", "get /metrics/slis", true],
    ["tom", "get /metrics", false],
    ["tom", "post /logs", false],
    ["testers", "get |pods a p", false],
    ["jane", "get |pods a p", false],
    ["jane", "update apps|deployments/scale a d", true],
    ["jane", "update apps|deployments a d", false],
    ["jane", "update batch|jobs/scale a d", false],
    ["jane", "get |secrets shop s1", true],
    ["jane", "get |secrets shop s2", false],
    ["jane", "get |secrets play s1", false],
    ["jane", "list |secrets shop", false],
    ["jane", "list |secrets shop s1", true],
    ["web", "create |configmaps shop", true],
    ["web", "create |configmaps", false],
    ["web", "delete example.com|things/status play x", true],
    ["web", "list |nodes", false],
    ["web", "get /logs", false],
  ] as const)("%s to %s: %p", async (who, what, allowed) => {
    expect((await authorizer.authorize(users[who], attributes(what))).allowed).toBe(allowed);
  });

  test.each([
    [
      "tom",
      "get |pods a p",
      'RBAC: allowed by ClusterRoleBinding "readers" of ClusterRole "reader" to Group "testers"',
    ],
    [
      "web",
      "create |configmaps shop",
      'RBAC: allowed by RoleBinding "web/shop" of Role "local" to ServiceAccount "web/shop"',
    ],
    ["jane", "delete |pods shop p", 'RBAC: role.rbac.authorization.k8s.io "gone" not found'],
    ["jane", "delete |pods play p", ""],
  ] as const)("explains the decision for %s, %s", async (who, what, reason) => {
    expect((await authorizer.authorize(users[who], attributes(what))).reason).toBe(reason);
  });
});

test("deleting a role or binding revokes its permissions", async () => {
  const index = indexed();
  const authorizer = createAuthorizer(() => [createRbacAuthorizer(index)]);
  const may = async () => (await authorizer.authorize(users.tom, attributes("get |pods a p"))).allowed;
  expect(await may()).toBe(true);
  index.setRole({ metadata: liveMeta({ name: "reader" }), rules: [rule("list |pods")] });
  expect(await may()).toBe(false);
  index.setRole({ metadata: liveMeta({ name: "reader" }), rules: [rule("get |pods")] });
  expect(await may()).toBe(true);
  index.setBinding({
    metadata: liveMeta({ name: "readers" }),
    roleRef: { apiGroup, kind: "ClusterRole", name: "reader" },
  });
  expect(await may()).toBe(false);
  index.setBinding({
    metadata: liveMeta({ name: "readers" }),
    roleRef: { apiGroup, kind: "ClusterRole", name: "reader" },
    subjects: [testers],
  });
  expect(await may()).toBe(true);
  index.deleteBinding({ namespace: "", name: "readers" });
  expect(await may()).toBe(false);
});

test("a Role applies only in its namespace, and is not a ClusterRole", async () => {
  const index = new RbacIndex();
  index.setRole({ metadata: liveMeta({ name: "r", namespace: "a" }), rules: [rule("get |pods")] });
  index.setBinding({
    metadata: liveMeta({ name: "b", namespace: "b" }),
    roleRef: { apiGroup, kind: "Role", name: "r" },
    subjects: [jane],
  });
  index.setBinding({
    metadata: liveMeta({ name: "c" }),
    roleRef: { apiGroup, kind: "ClusterRole", name: "r" },
    subjects: [jane],
  });
  const authorizer = createAuthorizer(() => [createRbacAuthorizer(index)]);
  for (const namespace of ["a", "b"]) {
    expect((await authorizer.authorize(users.jane, attributes(`get |pods ${namespace} p`))).allowed).toBe(false);
  }
});

describe("privilege escalation check", () => {
  test.each([
    [["get,list |pods"], ["get |pods"], ""],
    [["get |pods"], ["get,list,watch |pods"], '{APIGroups:[""], Resources:["pods"], Verbs:["list" "watch"]}'],
    [["* *|*"], ["get apps|deployments x", "delete |nodes"], ""],
    [["* *|*"], ["get /metrics"], '{NonResourceURLs:["/metrics"], Verbs:["get"]}'],
    [["get /metrics/*"], ["get /metrics/slis", "get /metrics/*"], ""],
    [["get |pods a,b"], ["get |pods a"], ""],
    [["get |pods a"], ["get |pods"], '{APIGroups:[""], Resources:["pods"], Verbs:["get"]}'],
    [["get |pods a"], ["get |pods a,c"], '{APIGroups:[""], Resources:["pods"], ResourceNames:["c"], Verbs:["get"]}'],
    [["get apps|*/scale"], ["get apps|deployments/scale"], ""],
    [["get |pods"], ["get |pods/log"], '{APIGroups:[""], Resources:["pods/log"], Verbs:["get"]}'],
    [
      ["get |pods", "get apps|deployments"],
      ["get ,apps|pods"],
      '{APIGroups:["apps"], Resources:["pods"], Verbs:["get"]}',
    ],
    [["get |pods"], ["* |pods"], '{APIGroups:[""], Resources:["pods"], Verbs:["*"]}'],
    [["get *|pods"], ["get |*"], '{APIGroups:[""], Resources:["*"], Verbs:["get"]}'],
  ])("a holder of %p who grants %p lacks %p", (owned, wanted, missing) => {
    const rules = compactRules(uncoveredPolicyRules(owned.map(rule), wanted.map(rule)));
    expect(rules.map(formatPolicyRule).join("\n")).toBe(missing);
  });
});

test("a denial names the user, the resource and the namespace", () => {
  expect(accessDeniedError(users.jane, attributes("list |pods default")).message).toBe(
    'pods is forbidden: User "jane" cannot list resource "pods" in API group "" in the namespace "default"',
  );
  expect(accessDeniedError(users.jane, attributes("get |pods default p"), "because").message).toBe(
    'pods "p" is forbidden: User "jane" cannot get resource "pods" in API group "" in the namespace "default": because',
  );
  expect(accessDeniedError(users.jane, attributes("get /metrics")).message).toBe(
    'forbidden: User "jane" cannot get path "/metrics"',
  );
});

test("rule listing returns a user's resource and non-resource rules, and reports missing roles", async () => {
  const index = indexed();
  index.deleteRole({ namespace: "", name: "scaler" });
  const authorizer = createAuthorizer(() => [
    { authorize: () => undefined, rulesFor: () => undefined },
    createRbacAuthorizer(index),
  ]);
  const problems = [`clusterrole.${apiGroup} "scaler" not found`, `role.${apiGroup} "gone" not found`];
  expect<unknown>(authorizer.rulesFor({ username: "jane", groups: ["testers"] }, "shop")).toEqual({
    resourceRules: [rule("get,list,watch |pods,pods/log"), rule("get,update,list |secrets s1")],
    nonResourceRules: [rule("get /logs,/metrics/*")],
    problems,
  });
  expect((await authorizer.authorize(users.jane, attributes("get |pods shop"))).reason).toBe(
    `RBAC: [${problems.join(", ")}]`,
  );
});

test("cached rules are not shared between users, and clearing the index revokes everything", () => {
  const index = indexed();
  expect(index.effectiveRulesOf(users.tom, "").rules).toHaveLength(2);
  expect(index.effectiveRulesOf({ ...users.tom, groups: [users.tom.groups.join("")] }, "").rules).toEqual([]);
  index.clear();
  expect(index.effectiveRulesOf(users.tom, "")).toEqual({ rules: [], problems: [] });
  expect(index.rulesOf({ kind: "ClusterRole", namespace: "", name: "reader" })).toBeUndefined();
});

test("compactRules merges only rules with a single API group, resource and name", () => {
  expect(compactRules(["get |pods a", "get,list |pods a"].map(rule))).toEqual([rule("get,list |pods a")]);
  for (const target of ["a,b|pods", "|pods,nodes", "|pods a,b", "/a"])
    expect(compactRules([rule(`get ${target}`), rule(`list ${target}`)])).toHaveLength(2);
});

test("a group with a line break does not share cached rules with two groups", () => {
  const index = new RbacIndex();
  index.setRole({ metadata: liveMeta({ name: "r" }), rules: [{ verbs: ["get"] }] });
  index.setBinding({
    metadata: liveMeta({ name: "b" }),
    roleRef: { apiGroup: "", kind: "ClusterRole", name: "r" },
    subjects: [{ kind: "Group", name: "ops" }],
  });
  const count = (...groups: string[]) => index.effectiveRulesOf({ username: "jane", groups }, "").rules.length;
  expect([count("dev", "ops"), count("dev\nops")]).toEqual([1, 0]);
});
