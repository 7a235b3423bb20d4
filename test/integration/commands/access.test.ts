import { expect } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { loadedImagesPath } from "#api/index.ts";
import { dataPaths } from "#app/index.ts";
import { findRootAccess } from "#cli/commands/cluster/user/root-access.ts";
import {
  dryRuns,
  formats,
  helpTranscript,
  hoursAgo,
  note,
  pathOf,
  reply,
  run,
  runEach,
  transcript,
} from "./harness.ts";
import { add, addPod, client, namespaces, pods, secrets } from "./objects.ts";
import { refusal } from "./surroundings.ts";

helpTranscript("token", "member", "user", "kubeconfig");

const token = { id: "t1", role: "server", expires: "", uses: 0, maxUses: 1, lastUsed: "", description: "" };
const tokens = [
  token,
  { ...token, id: "t2", expires: hoursAgo(-1), uses: 2, maxUses: 0, lastUsed: hoursAgo(1), lastUsedBy: "m2" },
  { ...token, id: "t3", expires: hoursAgo(1), expired: true, description: "old" },
];

transcript("token create sends only the given settings, and says whom the token admits", async () => {
  const created = (more = {}) => ({ "POST /kubun/v1/tokens": { ...token, token: "kubun.ca.t1.secret", ...more } });
  await runEach("token create", [...formats, "--uses 10000", "--uses x1", "--uses 1x", "--role admin"], created());
  await run(
    "token create --role worker --ttl 1h --description rack",
    created({ role: "worker", maxUses: 0, expires: hoursAgo(-1) }),
  );
  await run("token create --uses 9999", created({ maxUses: 9999 }));
});

transcript("tokens are listed, and are revoked by their ID or their whole text", async () => {
  await run("token list", { "GET /kubun/v1/tokens": [] });
  reply({
    "GET /kubun/v1/tokens": tokens,
    "DELETE /kubun/v1/tokens/t2": {},
    "POST /kubun/v1/tokens": { ...token, token: "new" },
  });
  await runEach("token list", formats);
  await runEach("token delete t2", [...dryRuns, ...formats]);
  await runEach("token delete", ["kubun.ca.t2.secret", "t9 --dry-run"]);
  await runEach("token rotate t2", [...dryRuns, "", "--ttl 2h"]);
});

const leader = { name: "m1", role: "leader", id: "a1", address: "10.0.0.1", zone: "a", behind: 0, isActive: true };
const voter = { name: "m2", role: "voter", id: "a2", address: "10.0.0.2", behind: 7, isActive: false, lostEntries: 3 };
const worker = { name: "w1", role: "worker", id: "", address: "10.0.0.3" };

transcript("members are listed, promoted, demoted and removed", async () => {
  await runEach("member list", formats, { "GET /kubun/v1/members": [leader] });
  reply({ "GET /kubun/v1/members": [leader, voter, worker] });
  await run("member list");
  await run("member promote m2", { "PATCH /kubun/v1/members/m2": [leader, voter, worker] });
  await run("member demote m2", { "PATCH /kubun/v1/members/m2": [leader, { ...voter, role: "learner" }] });
  await runEach("member remove m2", [...dryRuns, ""], { "DELETE /kubun/v1/members/m2": { role: "server" } });
  await runEach("member remove", ["w1 -o json", "m9 --dry-run"], { "DELETE /kubun/v1/members/w1": worker });
});

transcript("member update takes NAME=ADDRESS pairs, whether or not the agent runs", async () => {
  await run("member update m1=10.0.1.1 m2=10.0.1.2", { updateServers: true });
  await runEach("member update", ["m1=10.0.1.1", "m1=a m2", "=m1=a", "m1="], { updateServers: false });
});

const role = (name: string, namespace = "") => ({ role: name, namespace, binding: `${name}-binding` });
const credential = (name: string, digit: string, more = {}) => ({
  name,
  id: digit.repeat(16),
  status: "active",
  roles: [],
  expires: "2031-01-01T00:00:00.000Z",
  lastUsed: "",
  source: "server",
  issuedBy: "",
  ...more,
});
const issued = (...roles: object[]) => ({
  "POST /kubun/v1/users": { certificate: "cert", ca: "ca", expires: "2031-01-01", roles },
  formatUserKubeconfig: "kind: Config\n",
});

transcript("user add prints a kubeconfig, and names the user's other roles", async () => {
  await runEach("user add jane", ["", "--role view --ttl 90d -o json", "--role view --ttl 12h"], issued(role("view")));
  await runEach("user add jane --role view --ttl", ["x1d", "1dx", "-1h", "100000d"]);
  await run("user add jane --role view -n shop", issued(role("view", "shop"), role("edit", "shop"), role("view")));
  reply(issued());
  await run("user add jane --role view -n hidden", { "GET /api/v1/namespaces/hidden": refusal(403, "Forbidden") });
  await run("user add jane --role view -n broken", { "GET /api/v1/namespaces/broken": refusal(400, "BadRequest") });
  note("Another command creates the namespace first.");
  await run("user add jane --role view -n shop", { "GET /api/v1/namespaces/shop": refusal(404, "NotFound") });
  note("The server URL in a node's own kubeconfig is not passed on.");
  await Bun.write(dataPaths(pathOf("")).node, "");
  await run("user add jane --role view --kubeconfig $DIR/admin.kubeconfig");
});

transcript("user add asks about each way in which the user can become root", async () => {
  reply(issued());
  await add(namespaces, "strict", { metadata: { labels: { "pod-security.kubernetes.io/enforce": "restricted" } } });
  await runEach("user add jane --role", [
    "cluster-admin",
    "edit",
    "cluster-admin -n strict",
    "admin -n strict",
    "edit -n kube-system",
    "edit -n default --dry-run",
    "edit -n kube-public",
    "edit --yes",
  ]);
  await run("user add jane --role edit -n hidden", { "GET /api/v1/namespaces/hidden": refusal(403, "Forbidden") });
  await addPod("logs", "m1", "/var/log");
  await add(pods, "default/vpn", { spec: { hostNetwork: true, containers: [{ name: "app", image: "app" }] } });
  for (const answer of ["n", "y"]) await run("user add jane --role edit -n default", { answers: [answer] });
});

transcript("user add judges a namespace's ServiceAccounts by what they may do", async () => {
  const { clusterRoles, clusterRoleBindings, roleBindings } = resourceReferences;
  const metadata = { labels: { "pod-security.kubernetes.io/enforce": "baseline" } };
  const roles = { operator: ["*", "*", "*"], runner: ["create", "", "pods"], reader: ["list", "", "pods"] };
  for (const [name, [verb, group, resource]] of Object.entries(roles))
    await add(clusterRoles, name, { rules: [{ verbs: [verb], apiGroups: [group], resources: [resource] }] });
  const account = (namespace: string) => ({ kind: "ServiceAccount", name: "app", namespace });
  const group = (namespace: string) => ({ kind: "Group", name: `system:serviceaccounts:${namespace}` });
  const user = (namespace: string) => ({ kind: "User", name: `system:serviceaccount:${namespace}:app` });
  const cases = [
    ["own-role", account, "operator", "", true],
    ["group", group, "cluster-admin", "", true],
    ["user", user, "runner", "", true],
    ["owner", account, "cluster-admin", "owner", true],
    ["system", account, "runner", "kube-system", true],
    ["unlabeled", account, "runner", "default", true],
    ["indirect", account, "runner", "own-role", true],
    ["local", account, "runner", "local", false],
    ["neighbor", group, "runner", "local", false],
    ["monitor", account, "reader", "", false],
    ["dangling", account, "missing", "", false],
  ] as const;
  const found: [string, boolean][] = [];
  for (const [name, subjectOf, role, scope] of cases) {
    await add(namespaces, name, { metadata });
    const binding = { roleRef: { kind: "ClusterRole", name: role }, subjects: [subjectOf(name)] };
    await (scope ? add(roleBindings, `${scope}/${name}`, binding) : add(clusterRoleBindings, name, binding));
    found.push([name, (await findRootAccess(client, "edit", name)).how !== undefined]);
  }
  expect(found).toEqual(cases.map((each) => [each[0], each[4]]));

  await runEach("user add jane --role edit -n", ["system", "indirect"]);
  const reviews = "POST /apis/authorization.k8s.io/v1/subjectaccessreviews";
  for (const replies of [
    { "GET /apis/rbac.authorization.k8s.io/v1/clusterrolebindings": refusal(403, "Forbidden") },
    { [reviews]: refusal(403, "Forbidden") },
    { [reviews]: { status: { allowed: false, evaluationError: "the webhook is down" } } },
  ])
    await run("user add jane --role edit -n local", replies);
});

transcript("user revoke reports what it has revoked, and what remains", async () => {
  const roles = [role("view"), role("view"), role("edit", "shop")];
  const ci = credential("ci", "a", { roles, lastUsed: hoursAgo(1), source: "user add", issuedBy: "jane" });
  reply({ "GET /kubun/v1/users": [ci, credential("jane", "b"), credential("jane", "c")] });
  await runEach("user list", formats);
  await runEach("user revoke jane", [...dryRuns, "-n shop"]);
  await runEach("user revoke --dry-run", [
    "joe",
    `jane --id ${"c".repeat(12)}`,
    `jane --id ${"c".repeat(16)}`,
    `jane --id ${ci.id}`,
  ]);

  const lists = {
    removedBindings: [role("edit", "shop")],
    deletedJoinTokens: ["t1", "t2"],
    unconfirmedNodes: ["m2"],
    remainingBindings: [role("admin")],
    publicBindings: [role("view")],
    remainingCredentials: [ci],
    writableNamespaces: ["default"],
    failures: ["cannot delete a binding"],
  };
  const result = {
    name: "jane",
    revoked: ["b".repeat(16)],
    ...Object.fromEntries(Object.keys(lists).map((key) => [key, []])),
  };
  await runEach("user revoke jane --id bbbbbbbbbbbb", formats, { "DELETE /kubun/v1/users": result });
  const variables = {
    metadata: { labels: { "compose.kubun.dev/variables-of": "shop" } },
    data: { A: btoa("x"), B: "" },
  };
  for (const namespace of ["default", "kube-public"]) await add(secrets, `${namespace}/compose-shop.env`, variables);
  const items = ["kubun.local/ns/default/postgres:16", "docker.io/library/web:1"].map((reference) => ({
    spec: { reference },
  }));
  reply({ "DELETE /kubun/v1/users": { ...result, ...lists } });
  await run("user revoke jane", { [`GET ${loadedImagesPath}/default`]: { items } });
  await run("user revoke jane", { [`GET ${loadedImagesPath}/default`]: new Error("offline") });
});

transcript("kubeconfig grants system:masters only without --user", async () => {
  reply({ issueKubeconfig: "kind: Config\n" });
  await runEach("kubeconfig", [
    "",
    "--user jane",
    "--user jane --group a --group b --server https://a",
    "--group a",
    "--server http://a",
    "--server a",
  ]);
  await run("kubeconfig", { recordCredentials: new Error("no agent is running") });
});
