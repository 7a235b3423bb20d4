/** A namespace editor tries to exhaust CPU, memory or flow control seats. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { defaultLimits } from "#apiserver/limits.ts";
import { configMap, deployment, pod } from "../integration/apiserver/fixtures.ts";
import { type AttackedServer, actors, attackerNamespace, startAttackedServer } from "./api-server.ts";
import { type Attack, get, patch, post, remove, testAttacks } from "./attack.ts";

const core = `/api/v1/namespaces/${attackerNamespace}`;
const apps = `/apis/apps/v1/namespaces/${attackerNamespace}`;
const rbac = `/apis/rbac.authorization.k8s.io/v1/namespaces/${attackerNamespace}`;

const many = <T>(count: number, each: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => each(index));
const named = (count: number): Record<string, string> =>
  Object.fromEntries(many(count, (index) => [`name-${index}`, "x"]));

const variables = Array.from({ length: 20_000 }, (_, index) => ({ name: `VARIABLE_${index}`, value: `${index}` }));

function large(env: readonly object[]) {
  const object = deployment("large");
  Object.assign(object.spec.template.spec.containers[0]!, { env });
  return object;
}

const aliases = "abcdefghij".split("").map(
  (name, index, all) =>
    `${name}: &${name} [${Array(9)
      .fill(index === 0 ? "x" : `*${all[index - 1]}`)
      .join()}]`,
);

const smallJson = post(`${core}/configmaps`, configMap("small"));
const smallYaml = post(`${core}/configmaps`, "metadata: { name: &name small }\ndata: { key: *name }", yaml());

/** Each of these once blocked the API server for seconds. */
const objects: readonly Attack[] = [
  ["creates a large object", "editor", post(`${apps}/deployments`, large(variables)), 201],
  [
    "reorders a long list by a strategic merge patch",
    "editor",
    patch(`${apps}/deployments/large`, large(variables.toReversed()), "strategic-merge-patch+json"),
    200,
  ],
  [
    "reorders it by server-side apply",
    "editor",
    patch(
      `${apps}/deployments/large?fieldManager=x&force=true`,
      large(variables.slice(0, 5_000).toReversed()),
      "apply-patch+yaml",
    ),
    200,
  ],
  [
    "sends YAML whose aliases multiply",
    "editor",
    post(`${core}/configmaps`, aliases.join("\n"), { "content-type": "application/yaml" }),
    [400, "excessive aliasing"],
    { control: smallYaml },
  ],
  [
    "repeats one wrong value, which each error prints",
    "editor",
    post(
      `${core}/configmaps`,
      configMap("owners", {
        ownerReferences: Array.from({ length: 5_000 }, (_, index) => ({
          apiVersion: "v1",
          kind: "Pod",
          name: `p${index}`,
          uid: `${index}`,
          controller: true,
        })),
      }),
    ),
    [422, "Only one reference can have Controller set to true"],
    { control: smallJson },
  ],
];

const deep = 1_000_000;
const withPodSpec = (name: string, spec: object) => post(`${core}/pods`, pod(name, spec));

const documents: readonly Attack[] = [
  [
    "nests lists in JSON",
    "editor",
    post(`${core}/configmaps`, "[".repeat(deep)),
    [400, "exceeded max depth"],
    { control: smallJson },
  ],
  [
    "nests objects in an object",
    "editor",
    post(`${core}/configmaps`, `{"metadata":{"name":"deep"},"x":${'{"a":'.repeat(100_000)}1${"}".repeat(100_000)}}`),
    [400, "exceeded max depth"],
    { control: smallJson },
  ],
  [
    "nests lists in YAML",
    "editor",
    post(`${core}/configmaps`, "[".repeat(deep), yaml()),
    [400, "nesting exceed"],
    { control: smallYaml },
  ],
  [
    "sends a long line of YAML keys",
    "editor",
    post(`${core}/configmaps`, "? ".repeat(deep), yaml()),
    [400, "nesting exceed"],
    { control: smallYaml },
  ],
  [
    "sends a megabyte of one number",
    "editor",
    post(`${core}/configmaps`, "9".repeat(deep)),
    [400, "cannot unmarshal number"],
    { control: smallJson },
  ],
  [
    "labels an object 50,000 times",
    "editor",
    post(`${core}/configmaps`, configMap("labels", { labels: named(50_000) })),
    201,
  ],
  [
    "names 50,000 finalizers, and deletes the object",
    "editor",
    post(`${core}/configmaps`, configMap("finalizers", { finalizers: many(50_000, (index) => `a.b/${index}`) })),
    201,
    {
      after: async (api) => expect((await api.as("editor", "DELETE", `${core}/configmaps/finalizers`)).code).toBe(200),
    },
  ],
  [
    "mounts 10,000 volumes",
    "editor",
    withPodSpec("volumes", {
      volumes: many(10_000, (index) => ({ name: `v${index}`, emptyDir: {} })),
      containers: [
        {
          name: "c",
          image: "x",
          volumeMounts: many(10_000, (index) => ({ name: `v${index}`, mountPath: `/${index}` })),
        },
      ],
    }),
    201,
  ],
  [
    "tolerates 20,000 taints",
    "editor",
    withPodSpec("tolerations", { tolerations: many(20_000, (index) => ({ key: `k${index}`, operator: "Exists" })) }),
    201,
  ],
  ["sends 20,000 objects in a batch", "editor", batchOf(20_000), [400, "at most 1000 items"], { control: batchOf(2) }],
  [
    "writes a role with 20,000 rules, as owner of the namespace",
    "owner",
    post(`${rbac}/roles`, {
      metadata: { name: "many" },
      rules: many(20_000, (index) => ({
        apiGroups: [""],
        resources: ["pods"],
        resourceNames: [`${index}`],
        verbs: ["get"],
      })),
    }),
    201,
  ],
];

function yaml(): Record<string, string> {
  return { "content-type": "application/yaml" };
}

function batchOf(size: number) {
  const items = many(size, () => ({ method: "DELETE", path: `${core}/pods/none` }));
  return post("/apis/kubun.dev/v1alpha1/batch", { apiVersion: "kubun.dev/v1alpha1", kind: "Batch", items });
}

function jsonPatchOf(size: number) {
  const operations = many(size, () => ({ op: "test", path: "/data/key", value: "value" }));
  return patch(`${core}/configmaps/doubled`, operations, "json-patch+json");
}

const patches: readonly Attack[] = [
  [
    "doubles a value by copies",
    "editor",
    patch(
      `${core}/configmaps/doubled`,
      many(60, (index) => ({ op: "copy", from: "/data", path: `/data/${index}` })),
      "json-patch+json",
    ),
    [422, "exceed the accumulated size limit"],
    { before: (api) => api.call("POST", `${core}/configmaps`, configMap("doubled")), control: jsonPatchOf(2) },
  ],
  [
    "removes the first of many elements 10,000 times",
    "editor",
    patch(
      `${apps}/deployments/shrinking`,
      many(10_000, () => ({ op: "remove", path: "/spec/template/spec/containers/0/env/0" })),
      "json-patch+json",
    ),
    200,
    {
      before: (api) =>
        api.call("POST", `${apps}/deployments`, { ...large(variables), metadata: { name: "shrinking" } }),
    },
  ],
  [
    "sends 10,001 operations",
    "editor",
    jsonPatchOf(10_001),
    [413, "maximum operations in a JSON patch"],
    { control: jsonPatchOf(10_000) },
  ],
  [
    "orders a list by 50,000 names",
    "editor",
    patch(
      `${core}/pods/p`,
      { spec: { "$setElementOrder/containers": many(50_000, (index) => ({ name: `c${index}` })) } },
      "strategic-merge-patch+json",
    ),
    200,
  ],
  [
    "nests a merge patch",
    "editor",
    patch(`${core}/configmaps/doubled`, `${'{"a":'.repeat(100_000)}1${"}".repeat(100_000)}`),
    [400, "exceeded max depth"],
    { control: patch(`${core}/configmaps/doubled`, { a: { a: 1 } }) },
  ],
];

/** The listener limits a query to a few kilobytes. */
const queries: readonly Attack[] = [
  ["selects by 2,000 labels", "editor", get(`${core}/pods?labelSelector=${many(2_000, (i) => `!a${i}`).join()}`), 200],
  [
    "selects by 2,000 values",
    "editor",
    get(`${core}/pods?labelSelector=${encodeURIComponent(`a notin (${many(2_000, (i) => `v${i}`).join()})`)}`),
    200,
  ],
  [
    "opens 5,000 brackets in a selector",
    "editor",
    get(`${core}/pods?labelSelector=${"a in (".repeat(5_000)}`),
    [400, "unable to parse requirement"],
    { control: get(`${core}/pods?labelSelector=a in (b)`) },
  ],
  [
    "selects by 2,000 fields",
    "editor",
    get(`${core}/pods?fieldSelector=${many(2_000, (i) => `metadata.name!=p${i}`).join()}`),
    200,
  ],
  [
    "accepts 2,000 formats",
    "editor",
    get(`${core}/pods`, { accept: many(2_000, (i) => `a/b${i}`).join() }),
    [406, "only the following media types"],
    { control: get(`${core}/pods`, { accept: "a/b,application/json" }) },
  ],
  ["passes 5,000 parameters", "editor", get(`${core}/pods?${many(5_000, (i) => `p${i}=1`).join("&")}`), 200],
  ["asks for -1 objects", "editor", get(`${core}/pods?limit=-1`), 200],
  [
    "deletes with a huge grace period",
    "editor",
    remove(`${core}/pods/p?gracePeriodSeconds=1e300`),
    [400, "must be an integer"],
    { control: remove(`${core}/pods/p?gracePeriodSeconds=1`) },
  ],
  [
    "requests a path with 5,000 segments",
    "editor",
    get(`${core}/pods/p/log${"/a".repeat(5_000)}`),
    [404, "could not find the requested resource"],
    { control: get(`${core}/pods/p/log`) },
  ],
];

/** Wraps `message` in the Kubernetes protobuf envelope. */
function protobuf(kind: string, message: Uint8Array): Uint8Array {
  const type = Buffer.concat([field(1, Buffer.from("v1")), field(2, Buffer.from(kind))]);
  return Buffer.concat([Buffer.from("k8s\0"), field(1, type), field(2, message)]);
}

function field(number: number, bytes: Uint8Array, length = bytes.length): Uint8Array {
  const head = [number * 8 + 2];
  for (let rest = length; ; rest = Math.floor(rest / 128)) {
    head.push((rest % 128) + (rest >= 128 ? 128 : 0));
    if (rest < 128) break;
  }
  return Buffer.concat([Uint8Array.from(head), bytes]);
}

const name = field(1, field(1, Buffer.from("bomb")));
const postProtobuf = (kind: string, rest: Uint8Array) =>
  post(`${core}/${kind.toLowerCase()}s`, protobuf(kind, Buffer.concat([name, rest])), {
    "content-type": "application/vnd.kubernetes.protobuf",
  });
const bomb = (what: string, kind: string, rest: Uint8Array, reason: string): Attack => [
  what,
  "editor",
  postProtobuf(kind, rest),
  [400, reason],
  { control: postProtobuf("ConfigMap", Buffer.alloc(0)) },
];

const bombs: readonly Attack[] = [
  bomb(
    "sends a million containers of two bytes each",
    "Pod",
    field(2, Buffer.alloc(2_000_000, field(2, Buffer.alloc(0)))),
    "more than 50000 parts",
  ),
  bomb("nests groups", "ConfigMap", Buffer.alloc(deep, 0x0b), "wrong wireType"),
  bomb("announces more bytes than follow", "ConfigMap", field(2, Buffer.alloc(10), 2 ** 50), "unexpected EOF"),
  bomb("sends a number without an end", "ConfigMap", Buffer.alloc(deep, 0xff), "integer overflow"),
];

testAttacks("an editor who overloads the server", { objects, documents, patches, queries, bombs });

/** More than the API server serves or queues at the same time for one user. */
const count = 500;

describe("long-running requests", () => {
  let api: AttackedServer;
  beforeAll(async () => {
    const silent = () => new Promise<never>(() => {});
    api = await startAttackedServer({
      kubelet: { request: silent, upgrade: silent },
      limits: { ...defaultLimits, cacheWaitMs: 600_000, queueWaitMs: 600_000, requestTimeoutMs: 600_000 },
    });
    const { code } = await api.call("POST", `${core}/pods/p/binding`, { target: { kind: "Node", name: "n1" } });
    expect(code).toBe(201);
  });
  afterAll(async () => {
    console.log(api.tenant.report("requests without an end"));
    await api[Symbol.asyncDispose]();
  });

  // This test runs first, because some requests in the other tests keep their seats.
  test("watches with long selectors do not starve other tenants while objects change", async () => {
    const gone = new AbortController();
    const selector = encodeURIComponent(`a notin (${many(1_000, (index) => `v${index}`).join()})`);
    const path = `${core}/configmaps?watch=1&labelSelector=${selector}`;
    await api.tenant.besides(async () => {
      for (let index = 0; index < 1_000; index++) {
        const sent = new Request(`https://api.test${path}`, { signal: gone.signal });
        expect((await api.server.handle(sent, actors.editor)).status).toBe(200);
      }
      for (let index = 0; index < 50; index++) {
        const object = configMap(`watched-${index}`, { labels: named(100) });
        expect((await api.as("editor", "POST", `${core}/configmaps`, object)).code).toBe(201);
      }
      gone.abort();
    });
  });

  const headers = { "content-type": "application/json" };
  test.each<[string, string, () => RequestInit]>([
    ["to a container whose node is silent", `${core}/pods/p/log`, () => ({})],
    ["for a future resourceVersion", `${core}/configmaps?resourceVersion=999999999`, () => ({})],
    [
      "whose bodies never end",
      `${core}/configmaps`,
      () => ({ method: "POST", headers, body: new ReadableStream({ pull: () => new Promise<never>(() => {}) }) }),
    ],
  ])("requests %s do not starve other tenants", async (_, path, request) => {
    const gone = new AbortController();
    let answered = 0;
    await api.tenant.besides(async () => {
      for (let index = 0; index < count; index++) {
        const sent = new Request(`https://api.test${path}`, { ...request(), signal: gone.signal });
        void api.server.handle(sent, actors.editor).then(({ status }) => (answered += status === 429 ? 0 : 1));
      }
      await api.tenant.isServed();
      expect(answered).toBe(0);
      gone.abort();
    });
  });
});
