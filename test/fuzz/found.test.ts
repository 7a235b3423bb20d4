/** Regression tests for bugs found by fuzzing and attacks, each with a minimal request. */
import { describe, expect, test } from "bun:test";
import { resources } from "#api/index.ts";
import type { UserInfo } from "#apiserver/index.ts";
import {
  configMap,
  defaultConfigMapsPath,
  mergePatch,
  pod,
  defaultPodsPath,
} from "../integration/apiserver/fixtures.ts";
import { startServer, type CallOptions, type TestServer } from "../integration/apiserver/harness.ts";

const serviceAccounts = "/api/v1/namespaces/default/serviceaccounts";
const yaml: CallOptions = { headers: { "content-type": "application/yaml", accept: "application/yaml" } };

/** Reads an object, writes it back, and expects that nothing changes. */
async function expectStable(api: TestServer, path: string): Promise<void> {
  const { body } = await api.call("GET", path);
  const written = await api.call("PUT", path, body);
  expect([written.code, written.body.metadata?.resourceVersion]).toEqual([200, body.metadata.resourceVersion]);
}

test("a write with an unsupported Accept header is not persisted (seed 1)", async () => {
  await using api = await startServer({ admitsPods: true });
  await api.call("POST", defaultConfigMapsPath, configMap("old"));
  const { revision } = api.storage;
  const headers = { accept: "image/png" };
  const merge = { headers: { ...headers, "content-type": "application/merge-patch+json" } };
  const codes = [
    (await api.call("POST", defaultConfigMapsPath, configMap("a"), { headers })).code,
    (await api.call("PUT", `${defaultConfigMapsPath}/old`, configMap("old", {}, { x: "y" }), { headers })).code,
    (await api.call("PATCH", `${defaultConfigMapsPath}/old`, { data: { x: "y" } }, merge)).code,
    (await api.call("DELETE", `${defaultConfigMapsPath}/old`, undefined, { headers })).code,
    (await api.call("DELETE", defaultConfigMapsPath, undefined, { headers })).code,
    (await api.call("POST", `${serviceAccounts}/default/token`, {}, { headers })).code,
  ];
  expect(codes).toEqual([406, 406, 406, 406, 406, 406]);
  expect(api.storage.revision).toBe(revision);
});

test("a DELETE that accepts a Table returns a Status", async () => {
  await using api = await startServer({ admitsPods: true });
  await api.call("POST", defaultConfigMapsPath, configMap("a"));
  const headers = { accept: "application/json;as=Table;v=v1;g=meta.k8s.io" };
  const { code, body } = await api.call("DELETE", `${defaultConfigMapsPath}/a`, undefined, { headers });
  expect([code, body.kind, body.status]).toEqual([200, "Status", "Success"]);
});

describe("invalid pods fail validation instead of returning 500", () => {
  test.each([
    ["a volume without a name", { volumes: [{ emptyDir: {} }], automountServiceAccountToken: true }],
    ["no containers", { containers: null, automountServiceAccountToken: true }],
  ])("%s", async (_, spec) => {
    await using api = await startServer({ admitsPods: true });
    const { code, body } = await api.call("POST", defaultPodsPath, pod("p", spec));
    expect([code, body.reason]).toEqual([422, "Invalid"]);
  });

  test("a priorityClassName that is an inherited JavaScript property is not found", async () => {
    await using api = await startServer({ admitsPods: true });
    const { code, body } = await api.call("POST", defaultPodsPath, pod("p", { priorityClassName: "constructor" }));
    expect([code, body.message]).toEqual([403, expect.stringContaining("no PriorityClass with name constructor")]);
  });
});

test("unknown selector operators are rejected", async () => {
  await using api = await startServer({ admitsPods: true });
  expect((await api.call("GET", `${defaultConfigMapsPath}?labelSelector=a%20constructor%20(b)`)).code).toBe(400);
});

test("a binding to an invalid node name is rejected (seed 36)", async () => {
  await using api = await startServer({ admitsPods: true });
  await api.call("POST", defaultPodsPath, pod("p"));
  const binding = { metadata: { name: "p" }, target: { kind: "Node", name: "a\0b" } };
  const { code, body } = await api.call("POST", `${defaultPodsPath}/p/binding`, binding);
  expect([code, body.details.causes[0].field]).toEqual([422, "target.name"]);
  await expectStable(api, `${defaultPodsPath}/p`);
});

test("a node with a duplicate address is rejected (seed 48)", async () => {
  await using api = await startServer({ admitsPods: true });
  const address = { type: "InternalIP", address: "192.0.2.7" };
  const { code } = await api.call("POST", "/api/v1/nodes", {
    metadata: { name: "n" },
    status: { addresses: [address, address] },
  });
  expect(code).toBe(422);
});

test.each([
  ["no spec", { metadata: { name: "default" } }],
  ["no finalizers", { metadata: { name: "default" }, spec: { finalizers: [] } }],
])("a namespace finalized with %s stays as it is afterwards (seed 10)", async (_, body) => {
  await using api = await startServer({ admitsPods: true });
  expect((await api.call("PUT", "/api/v1/namespaces/default/finalize", body)).code).toBe(200);
  await expectStable(api, "/api/v1/namespaces/default");
});

describe("YAML", () => {
  test("quotes strings that look like very large numbers (seed 23)", async () => {
    await using api = await startServer({ admitsPods: true });
    const annotations = { a: "1e9999", b: "-1e9999", c: "9".repeat(400), d: "1_0", e: "0x1f", f: ".inf" };
    await api.call("POST", defaultConfigMapsPath, configMap("a", { annotations }));
    const read = await api.call("GET", `${defaultConfigMapsPath}/a`, undefined, yaml);
    const written = await api.call("PUT", `${defaultConfigMapsPath}/a`, read.text, {
      headers: { "content-type": "application/yaml" },
    });
    expect([written.code, written.body.metadata.annotations]).toEqual([200, annotations]);
  });

  test("keeps the key __proto__ (seed 212)", async () => {
    await using api = await startServer({ admitsPods: true });
    const text = "metadata: {name: a}\ndata: {__proto__: x, constructor: z}\n";
    await api.call("POST", defaultConfigMapsPath, text, { headers: { "content-type": "application/yaml" } });
    const read = await api.call("GET", `${defaultConfigMapsPath}/a`, undefined, yaml);
    expect(read.text).toContain("__proto__: x");
    expect(read.text).toContain("constructor: z");
  });

  test("handles nested aliases in bounded time", async () => {
    await using api = await startServer({ admitsPods: true });
    const level = (name: string, of: string) => `${name}: &${name} [${Array(9).fill(of).join(",")}]`;
    const names = [..."abcdefghi"];
    const bomb = names.map((name, index) => level(name, index === 0 ? "x" : `*${names[index - 1]}`)).join("\n");
    const { code, text } = await api.call("POST", defaultConfigMapsPath, bomb, yaml);
    expect([code, text]).toEqual([400, expect.stringContaining("excessive aliasing")]);
  });
});

describe("exec, attach and port-forward over a WebSocket need more than permission to read", () => {
  const account: UserInfo = {
    username: "system:serviceaccount:default:default",
    groups: ["system:serviceaccounts", "system:serviceaccounts:default"],
  };

  test.each(["exec?command=id&stdout=1", "attach?stdout=1", "portforward?ports=80"])("%s", async (what) => {
    await using api = await startServer({ admitsPods: true });
    const binding = {
      metadata: { name: "reader" },
      roleRef: { kind: "ClusterRole", name: "reader" },
      subjects: [{ kind: "ServiceAccount", name: "default" }],
    };
    const rules = [{ apiGroups: [""], resources: ["pods", "pods/*"], verbs: ["get"] }];
    const rbac = "/apis/rbac.authorization.k8s.io/v1";
    await api.call("POST", `${rbac}/clusterroles`, { metadata: { name: "reader" }, rules });
    await api.call("POST", `${rbac}/namespaces/default/rolebindings`, binding);
    await api.call("POST", defaultPodsPath, pod("p"));
    expect((await api.call("GET", `${defaultPodsPath}/p`, undefined, { user: account })).code).toBe(200);
    const { code, body } = await api.call("GET", `${defaultPodsPath}/p/${what}`, undefined, { user: account });
    expect([code, body.reason]).toEqual([403, "Forbidden"]);
  });
});

test("membership in system:serviceaccounts alone does not allow listing pods", async () => {
  await using api = await startServer({ admitsPods: true });
  const user: UserInfo = { username: "eve", groups: ["system:serviceaccounts"] };
  expect((await api.call("GET", "/api/v1/pods", undefined, { user })).code).toBe(403);
  expect((await api.call("GET", defaultPodsPath, undefined, { user })).code).toBe(403);
});

test("an object with only a name is accepted or rejected with a message, for every kind", async () => {
  await using api = await startServer({ admitsPods: true });
  const codes = new Map<string, number>();
  for (const { group, version, plural, kind, namespaced, verbs } of resources) {
    if (!verbs.includes("create")) continue;
    const apiVersion = group === "" ? version : `${group}/${version}`;
    const path = `/${group === "" ? "api" : "apis"}/${apiVersion}/${namespaced ? "namespaces/default/" : ""}${plural}`;
    const metadata = { name: "nothing.example.com" };
    for (const spec of [undefined, {}, null]) {
      const { code } = await api.call("POST", path, { apiVersion, kind, metadata, spec });
      if (code >= 500) codes.set(`${plural} ${JSON.stringify(spec)}`, code);
    }
  }
  expect(codes).toEqual(new Map());
});

describe("values that a Go client cannot decode are not stored", () => {
  const json = { headers: { "content-type": "application/json" } };

  test.each(["9223372036854775808", "-9223372036854775809"])("the integer %s", async (number) => {
    await using api = await startServer({ admitsPods: true });
    const tolerations = `{"tolerations": [{"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": ${number}}]`;
    const text = `{"metadata": {"name": "p"}, "spec": ${tolerations}, "containers": [{"name": "c", "image": "i"}]}}`;
    expect((await api.call("POST", defaultPodsPath, text, json)).code).toBe(400);
  });

  test.each(["9999-12-31T23:59:59-01:00", "0000-01-01T00:00:00+01:00"])("the time %s", async (time) => {
    await using api = await startServer({ admitsPods: true });
    const event = { metadata: { name: "e" }, involvedObject: { namespace: "default" }, lastTimestamp: time };
    expect((await api.call("POST", "/api/v1/namespaces/default/events", event)).code).toBe(400);
  });
});

test("a patch cannot remove metadata or change creationTimestamp", async () => {
  await using api = await startServer({ admitsPods: true });
  const { body: created } = await api.call("POST", defaultConfigMapsPath, configMap("c"));
  const patch = (metadata: object | null) => api.call("PATCH", `${defaultConfigMapsPath}/c`, { metadata }, mergePatch);
  expect((await patch(null)).code).toBe(400);
  expect((await patch({ creationTimestamp: "2020-01-01T00:00:00Z" })).body).toEqual(created);
});

test.each(["a\ud800", "a\0"])(
  "the name %j is rejected as an invalid path segment (seeds 4718, 146575842)",
  async (name) => {
    await using api = await startServer({ admitsPods: true });
    const role = { metadata: { name } };
    const { code, body } = await api.call("POST", "/apis/rbac.authorization.k8s.io/v1/clusterroles", role);
    expect([code, body.details.causes[0].field]).toEqual([422, "metadata.name"]);
  },
);

test("a schema that is nested too deeply is a bad request", async () => {
  await using api = await startServer({ admitsPods: true });
  const depth = 12_000;
  const schema = `${'{"properties":{"a":'.repeat(depth)}{}${"}}".repeat(depth)}`;
  const body = `{"metadata":{"name":"x"},"spec":{"versions":[{"schema":{"openAPIV3Schema":${schema}}}]}}`;
  const answer = await api.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", body);
  expect([answer.code, answer.body.message]).toEqual([400, expect.stringContaining("exceeded max depth")]);
});
