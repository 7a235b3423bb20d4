import { describe, expect, test } from "bun:test";
import type { UserInfo } from "#apiserver/index.ts";
import { mergePatch, pod, defaultPodsPath } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";

const node: UserInfo = { username: "system:node:n1", groups: ["system:nodes"] };
const as = { user: node };
const nodes = "/api/v1/nodes";
const mirror = { annotations: { "kubernetes.io/config.mirror": "hash" } };

/** Two nodes with a pod each. */
async function start(): Promise<TestServer> {
  const api = await startServer({ admitsPods: true });
  for (const name of ["n1", "n2"]) {
    await api.call("POST", nodes, { metadata: { name, labels: { "example.com/team": "a" } } });
    await api.call("POST", defaultPodsPath, pod(`pod-on-${name}`));
    const binding = { metadata: { name: `pod-on-${name}` }, target: { kind: "Node", name } };
    await api.call("POST", `${defaultPodsPath}/pod-on-${name}/binding`, binding);
  }
  return api;
}

describe("a node can label itself", () => {
  const label = async (key: string, user = node) => {
    await using api = await start();
    const { code, body } = await api.call(
      "PATCH",
      `${nodes}/n1`,
      { metadata: { labels: { [key]: "x" } } },
      { user, ...mergePatch },
    );
    return code === 200 ? code : body.message;
  };

  test.each([
    "example.com/any",
    "plain",
    "topology.kubernetes.io/zone",
    "node.kubernetes.io/x",
    "kubelet.kubernetes.io/y",
  ])("%s", async (key) => {
    expect(await label(key)).toBe(200);
  });

  test.each(["node-restriction.kubernetes.io/secure", "node-role.kubernetes.io/control-plane", "x.k8s.io/y"])(
    "but not %s",
    async (key) => {
      expect(await label(key)).toBe(`nodes "n1" is forbidden: is not allowed to modify the following labels: ${key}`);
    },
  );

  test("as part of the control plane when it runs beside an API server", async () => {
    const server: UserInfo = { ...node, groups: [...node.groups, "kubun:servers"] };
    expect(await label("node-role.kubernetes.io/control-plane", server)).toBe(200);
  });
});

describe("a node cannot", () => {
  test.each<[string, string, string, unknown, string]>([
    ["register another node", "POST", nodes, { metadata: { name: "n3" } }, 'is not allowed to modify node "n3"'],
    [
      "remove its taints",
      "PATCH",
      `${nodes}/n1`,
      { spec: { taints: [{ key: "a", effect: "NoSchedule" }] } },
      "is not allowed to modify taints",
    ],
    [
      "choose the addresses of its pods",
      "PATCH",
      `${nodes}/n1`,
      { spec: { podCIDR: "10.0.0.0/8" } },
      "is not allowed to modify podCIDR",
    ],
    [
      "create pods other than mirror pods",
      "POST",
      defaultPodsPath,
      pod("x", { nodeName: "n1" }),
      "can only create mirror pods",
    ],
    [
      "create mirror pods for other nodes",
      "POST",
      defaultPodsPath,
      pod("x", { nodeName: "n2" }, mirror),
      "can only create pods with spec.nodeName set to itself",
    ],
    [
      "create mirror pods without an owner",
      "POST",
      defaultPodsPath,
      pod("x", { nodeName: "n1" }, mirror),
      "can only create pods with an owner reference set to itself",
    ],
    [
      "delete other nodes' pods",
      "DELETE",
      `${defaultPodsPath}/pod-on-n2`,
      undefined,
      "can only delete pods with spec.nodeName set to itself",
    ],
    [
      "evict other nodes' pods",
      "POST",
      `${defaultPodsPath}/pod-on-n2/eviction`,
      { metadata: { name: "pod-on-n2" } },
      "can only evict pods with spec.nodeName set to itself",
    ],
    [
      "update the status of other nodes' pods",
      "PATCH",
      `${defaultPodsPath}/pod-on-n2/status`,
      { status: { phase: "Running" } },
      "can only update pod status for pods with spec.nodeName set to itself",
    ],
    [
      "label pods through their status",
      "PATCH",
      `${defaultPodsPath}/pod-on-n1/status`,
      { metadata: { labels: { app: "api" } } },
      "cannot update labels through pod status",
    ],
    [
      "write another node's Lease",
      "POST",
      "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases",
      { metadata: { name: "n2" } },
      "can only access node lease with the same name as the requesting node",
    ],
  ])("%s", async (_, method, path, body, message) => {
    await using api = await start();
    const headers = method === "PATCH" ? mergePatch : {};
    const answer = await api.call(method, path, body, { ...as, ...headers });
    expect([answer.code, answer.body.message]).toEqual([403, expect.stringContaining(message)]);
  });
});

test("NodeRestriction allows normal kubelet requests", async () => {
  await using api = await start();
  const status = { status: { phase: "Running" } };
  const patched = await api.call("PATCH", `${defaultPodsPath}/pod-on-n1/status`, status, { ...as, ...mergePatch });
  const ready = { status: { conditions: [{ type: "Ready", status: "True" }] } };
  const node1 = await api.call("PATCH", `${nodes}/n1/status`, ready, { ...as, ...mergePatch });
  const { uid } = (await api.call("GET", `${nodes}/n1`)).body.metadata;
  const ownerReferences = [{ apiVersion: "v1", kind: "Node", name: "n1", uid, controller: true }];
  const staticPod = (more: object = {}) => pod("static", { nodeName: "n1" }, { ...mirror, ownerReferences, ...more });
  const another = { ownerReferences: [{ ...ownerReferences[0], uid: "another" }] };
  expect((await api.call("POST", defaultPodsPath, staticPod(another), as)).code).toBe(403);
  const mirrored = await api.call("POST", defaultPodsPath, staticPod(), as);
  const volumes = [{ name: "v", secret: { secretName: "s" } }];
  const withSecret = pod("secret", { nodeName: "n1", volumes }, { ...mirror, ownerReferences });
  expect((await api.call("POST", defaultPodsPath, withSecret, as)).body.message).toContain("may not reference secrets");
  const evicted = await api.call(
    "POST",
    `${defaultPodsPath}/pod-on-n1/eviction`,
    { metadata: { name: "pod-on-n1" } },
    as,
  );
  const deleted = await api.call("DELETE", `${defaultPodsPath}/pod-on-n1`, { gracePeriodSeconds: 0 }, as);
  const codes = [patched, node1, mirrored, evicted, deleted].map(({ code }) => code);
  expect(codes).toEqual([200, 200, 201, 201, 200]);
});
