/** Batches: many writes in one request, each treated like a single request. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { configMap, defaultConfigMapsPath, pod, defaultPodsPath } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";

const batches = "/apis/kubun.dev/v1alpha1/batch";
let api: TestServer;

beforeAll(async () => {
  api = await startServer({ admitsPods: true });
});
afterAll(() => api[Symbol.asyncDispose]());

interface Item {
  readonly method: string;
  readonly path: string;
  readonly contentType?: string;
  readonly body?: unknown;
}

const batch = (items: readonly Item[], options: Parameters<TestServer["call"]>[3] = {}) =>
  api.call("POST", batches, { items }, options);

const create = (name: string, extra: object = {}): Item => ({
  method: "POST",
  path: defaultConfigMapsPath,
  body: configMap(name, extra),
});

const reader = { username: "anna", groups: ["system:authenticated"] };

describe("batch", () => {
  test("writes as the requesting user", async () => {
    const { body } = await batch([create("named")], { headers: { "user-agent": "kubelet/v1.36.0" } });
    expect(body.items[0].body.metadata.managedFields).toEqual([expect.objectContaining({ manager: "kubelet" })]);
  });

  test("responses are ordered and match individual requests", async () => {
    await api.call("POST", defaultConfigMapsPath, configMap("old"));
    const items: Item[] = [
      create("new"),
      create("old"),
      { method: "PUT", path: `${defaultConfigMapsPath}/absent`, body: configMap("absent") },
      {
        method: "PATCH",
        path: `${defaultConfigMapsPath}/old`,
        contentType: "application/merge-patch+json",
        body: { data: { b: "2" } },
      },
      { method: "DELETE", path: `${defaultConfigMapsPath}/none`, body: { propagationPolicy: "Background" } },
    ];
    const { code, body } = await batch(items);
    expect(code).toBe(200);
    expect(body.items.map((each: { code: number }) => each.code)).toEqual([201, 409, 404, 200, 404]);
    const alone = await api.call("POST", defaultConfigMapsPath, configMap("old"));
    expect(body.items[1].body).toEqual(alone.body);
    expect(body.items[3].body).toEqual((await api.call("GET", `${defaultConfigMapsPath}/old`)).body);
    expect(body.items[3].body.data).toEqual({ key: "value", b: "2" });
  });

  test("each write has a revision of its own", async () => {
    const names = ["a", "b", "c"];
    const created = await batch(names.map((name) => ({ method: "POST", path: defaultPodsPath, body: pod(name) })));
    expect(created.body.items.map((each: { code: number }) => each.code)).toEqual([201, 201, 201]);
    await batch(
      names.map((name) => ({
        method: "POST",
        path: `${defaultPodsPath}/${name}/binding`,
        body: { metadata: { name }, target: { kind: "Node", name: `node-${name}` } },
      })),
    );
    const list = await api.call("GET", defaultPodsPath);
    expect(list.body.items.map((each: { spec: { nodeName: string } }) => each.spec.nodeName)).toEqual([
      "node-a",
      "node-b",
      "node-c",
    ]);
    const versions = list.body.items.map(
      (each: { metadata: { resourceVersion: string } }) => each.metadata.resourceVersion,
    );
    expect(new Set(versions).size).toBe(3);
  });

  test("each item is authorized on its own", async () => {
    const { code, body } = await batch([create("forbidden")], { user: reader });
    expect(code).toBe(200);
    expect(body.items[0].body).toEqual(
      (await api.call("POST", defaultConfigMapsPath, configMap("x"), { user: reader })).body,
    );
    expect(body.items[0].code).toBe(403);
    expect((await batch([create("nobody")], { user: null })).code).toBe(403);
  });

  test("warnings and field validation are per item", async () => {
    const odd = { ...configMap("odd"), dta: {} };
    const { body } = await batch([
      { method: "POST", path: defaultConfigMapsPath, body: odd },
      { method: "POST", path: `${defaultConfigMapsPath}?fieldValidation=Strict`, body: odd },
      { method: "POST", path: `${defaultConfigMapsPath}?dryRun=All`, body: configMap("dry") },
    ]);
    expect(body.items[0].warnings).toEqual(['unknown field "dta"']);
    expect(body.items.map((each: { code: number }) => each.code)).toEqual([201, 400, 201]);
    expect((await api.call("GET", `${defaultConfigMapsPath}/dry`)).code).toBe(404);
  });

  const refused: readonly (readonly [string, unknown, string])[] = [
    ["no list", {}, "items must be a list of requests: method, path, body"],
    ["no path", { items: [{ method: "POST" }] }, "items[0]: method and path are required"],
    [
      "a read",
      { items: [{ method: "GET", path: defaultConfigMapsPath }] },
      `items[0]: GET ${defaultConfigMapsPath} is not a write of one object`,
    ],
    [
      "a stream",
      { items: [{ method: "POST", path: `${defaultPodsPath}/a/exec` }] },
      `items[0]: POST ${defaultPodsPath}/a/exec is not a write of one object`,
    ],
    [
      "a batch",
      { items: [{ method: "POST", path: batches }] },
      `items[0]: POST ${batches} is not a write of one object`,
    ],
    [
      "another host",
      { items: [{ method: "POST", path: "//example.com/api" }] },
      "items[0]: method and path are required",
    ],
    ["too many items", { items: Array(1001).fill({}) }, "a batch has at most 1000 items; this one has 1001"],
    [
      "a duplicate key",
      `{"items":[{"method":"POST","path":"${defaultConfigMapsPath}","body":{"data":{"a":"1","a":"2"}}}]}`,
      'strict decoding error: duplicate field "items[0].body.data.a"',
    ],
  ];
  test.each(refused)("a batch with %s is rejected as a whole", async (_, body, message) => {
    const answer = await api.call("POST", batches, body);
    expect([answer.code, answer.body.message]).toEqual([400, message]);
  });
});
