import { describe, expect, test } from "bun:test";
import { configMap, defaultConfigMapsPath, mergePatch, pod, defaultPodsPath, serviceAccount } from "./fixtures.ts";
import { startServer, type TestResponse, type TestServer } from "./harness.ts";

const group = "/apis/admissionregistration.k8s.io/v1";
const policies = `${group}/mutatingadmissionpolicies`;
const bindings = `${group}/mutatingadmissionpolicybindings`;

const rule = (resource: string, apiGroup = "") => ({
  apiGroups: [apiGroup],
  apiVersions: ["v1"],
  resources: [resource],
  operations: ["CREATE", "UPDATE"],
});

const jsonPatch = (expression: string) => ({ patchType: "JSONPatch", jsonPatch: { expression } });
const apply = (expression: string) => ({ patchType: "ApplyConfiguration", applyConfiguration: { expression } });

interface Given {
  readonly name?: string;
  readonly policy?: object;
  readonly binding?: object;
}

/** Creates the policy `p` on ConfigMaps, and its binding `b`. */
async function bind(api: TestServer, mutations: readonly object[], { name = "p", policy, binding }: Given = {}) {
  const matchConstraints = { resourceRules: [rule("configmaps")] };
  const spec = { matchConstraints, mutations, reinvocationPolicy: "Never", ...policy };
  const made = [
    await api.call("POST", policies, { metadata: { name }, spec }),
    await api.call("POST", bindings, {
      metadata: { name: name === "p" ? "b" : name },
      spec: { policyName: name, ...binding },
    }),
  ];
  expect(made.map(({ code, body }) => [code, body.message])).toEqual([
    [201, undefined],
    [201, undefined],
  ]);
}

const create = (api: TestServer, data: Record<string, string> = {}) =>
  api.call("POST", defaultConfigMapsPath, configMap("a", { labels: { app: "x" } }, data));
const dataOf = ({ code, body }: TestResponse) => (code < 300 ? (body.data ?? {}) : body.message);
const denied = (message: string) => `policy 'p' with binding 'b' denied request: ${message}`;

describe("a JSONPatch mutation", () => {
  test("applies its operations in order", async () => {
    await using api = await startServer();
    const label = "'/metadata/labels/' + jsonpatch.escapeKey('example.com/by')";
    await bind(api, [
      jsonPatch(`[
        JSONPatch{op: "test", path: "/metadata/labels/app", value: "x"},
        JSONPatch{op: "add", path: ${label}, value: request.userInfo.username},
        JSONPatch{op: "add", path: "/data/sizes", value: string(size(object.data))}
      ]`),
      jsonPatch(`object.data.sizes == "1" ? [JSONPatch{op: "move", from: "/data/sizes", path: "/data/size"}] : []`),
    ]);
    const { code, body } = await create(api, { key: "v" });
    expect([code, body.metadata.labels, body.data]).toEqual([
      201,
      { app: "x", "example.com/by": "kubernetes-admin" },
      { key: "v", size: "1" },
    ]);
    expect((await api.call("GET", `${defaultConfigMapsPath}/a`)).body.data).toEqual({ key: "v", size: "1" });
  });

  test("with a failed `test` operation changes nothing", async () => {
    await using api = await startServer();
    await bind(api, [
      jsonPatch(`[JSONPatch{op: "test", path: "/data/key", value: "v"}, JSONPatch{op: "remove", path: "/data/key"}]`),
    ]);
    expect(dataOf(await create(api, { key: "other" }))).toEqual({ key: "other" });
    expect(dataOf(await api.call("PATCH", `${defaultConfigMapsPath}/a`, { data: { key: "v" } }, mergePatch))).toEqual(
      {},
    );
  });

  test("that fails rejects the request, unless failurePolicy is Ignore", async () => {
    const fail = async (expression: string, policy: object = {}) => {
      await using api = await startServer();
      await bind(api, [jsonPatch(expression)], { policy });
      return create(api, { key: "v" });
    };
    const missing = `[JSONPatch{op: "remove", path: "/data/missing"}]`;
    const { code, body } = await fail(missing);
    const message = denied(`JSON Patch: remove operation does not apply: doc is missing path: "/data/missing"`);
    expect([code, body]).toMatchObject([
      403,
      { reason: "Invalid", message, details: { name: "a", kind: "configmaps", causes: [{ message }] } },
    ]);
    expect(dataOf(await fail(missing, { failurePolicy: "Ignore" }))).toEqual({ key: "v" });
    expect(dataOf(await fail("[JSONPatch{op: 'remove', path: object.data.path}]"))).toBe(
      denied("expression '[JSONPatch{op: 'remove', path: object.data.path}]' resulted in error: no such key: path"),
    );
  });
});

describe("an ApplyConfiguration mutation", () => {
  const podWith = async (mutations: readonly object[], spec: object = {}) => {
    await using api = await startServer();
    await bind(api, mutations, { policy: { matchConstraints: { resourceRules: [rule("pods")] } } });
    await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", serviceAccount);
    const wanted = pod("a");
    const [container] = wanted.spec.containers;
    return api.call("POST", defaultPodsPath, {
      ...wanted,
      spec: { ...wanted.spec, containers: [{ ...container, ...spec }] },
    });
  };
  const containers = (fields: string) =>
    `Object{spec: Object.spec{containers: object.spec.containers.map(c, Object.spec.containers{name: c.name, ${fields}})}}`;

  test("is merged by list and map keys, then defaulted", async () => {
    const { code, body } = await podWith(
      [
        apply('Object{metadata: Object.metadata{labels: {"size": string(object.spec.containers.size())}}}'),
        apply(containers('env: [Object.spec.containers.env{name: "TZ", value: object.metadata.labels.size}]')),
        apply(containers("ports: [Object.spec.containers.ports{containerPort: 80}]")),
      ],
      { env: [{ name: "A", value: "b" }] },
    );
    expect(code).toBe(201);
    expect(body.metadata.labels).toEqual({ size: "1" });
    expect(body.spec.containers).toMatchObject([
      {
        image: expect.any(String),
        env: [
          { name: "A", value: "b" },
          { name: "TZ", value: "1" },
        ],
        ports: [{ containerPort: 80, protocol: "TCP" }],
      },
    ]);
  });

  test("can target only the status subresource", async () => {
    await using api = await startServer();
    const ofType = (fields: string) => `Object.status.conditions{type: "NamespaceDeletionContentFailure", ${fields}}`;
    await bind(api, [apply(`Object{status: Object.status{conditions: [${ofType('message: "seen"')}]}}`)], {
      policy: { matchConstraints: { resourceRules: [rule("namespaces/status")] } },
    });
    const metadata = { name: "other" };
    expect((await api.call("POST", "/api/v1/namespaces", { metadata })).body.status).toEqual({ phase: "Active" });
    const condition = { type: "NamespaceDeletionContentFailure", status: "Unknown" };
    const next = { metadata, status: { conditions: [condition] } };
    const { body } = await api.call("PUT", "/api/v1/namespaces/other/status", next);
    expect(body.status).toEqual({ phase: "Active", conditions: [{ ...condition, message: "seen" }] });
  });

  test("that does not match the schema is rejected", async () => {
    const refusal = async (expression: string) => {
      const { body } = await podWith([apply(expression)]);
      return body.message.split("denied request: ")[1];
    };
    expect(await refusal(containers('args: ["x"]'))).toBe(
      "error applying patch: invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: .spec.containers[0].args",
    );
    expect(await refusal('Object{spec: Object.spec{nodeNam: "x"}}')).toBe(
      "error applying patch: failed to convert patch object to typed object: .spec.nodeNam: field not declared in schema",
    );
    const misnamed = 'Object{spec: Object.other{nodeName: "x"}}';
    expect(await refusal(misnamed)).toBe(
      'type mismatch: unexpected type name "Object.other", expected "Object.spec", which matches field name path from root Object type',
    );
    // The mutated object is validated like one from the client.
    const { code, body } = await podWith([apply(containers('imagePullPolicy: "Sometimes"'))]);
    expect([code, body.details.causes[0].field]).toEqual([422, "spec.containers[0].imagePullPolicy"]);
  });
});

const note = (key: string, value: string) => apply(`Object{data: {"${key}": ${value}}}`);

test("policies run in name order, see earlier mutations, and are reinvoked with IfNeeded", async () => {
  const made = async (reinvocationPolicy: string) => {
    await using api = await startServer();
    const seen = 'object.data.map(k, k).sort().join("")';
    await bind(api, [note("1", seen)], { name: "one", policy: { reinvocationPolicy } });
    await bind(api, [note("2", seen)], { name: "two" });
    return dataOf(await create(api, { x: "" }));
  };
  expect(await made("Never")).toEqual({ "1": "x", "2": "1x", x: "" });
  expect(await made("IfNeeded")).toEqual({ "1": "12x", "2": "1x", x: "" });
});

test("parameters, variables and conditions work as in validating policies", async () => {
  await using api = await startServer();
  await bind(api, [note("for", "variables.greeting")], {
    policy: {
      paramKind: { apiVersion: "v1", kind: "ConfigMap" },
      matchConditions: [{ name: "c", expression: "object.metadata.name != params.metadata.name" }],
      variables: [{ name: "greeting", expression: "params.data.greeting + ' ' + request.userInfo.username" }],
    },
    binding: { paramRef: { name: "greetings", parameterNotFoundAction: "Deny" } },
  });
  expect(dataOf(await create(api))).toBe(
    denied("failed to configure binding: no params found for policy binding with `Deny` parameterNotFoundAction"),
  );
  await api.call("DELETE", `${bindings}/b`);
  await api.call("POST", defaultConfigMapsPath, configMap("greetings", {}, { greeting: "hello" }));
  const paramRef = { name: "greetings", parameterNotFoundAction: "Deny" };
  await api.call("POST", bindings, { metadata: { name: "b" }, spec: { policyName: "p", paramRef } });
  expect(dataOf(await create(api))).toEqual({ for: "hello kubernetes-admin" });
  const unchanged = await api.call("PATCH", `${defaultConfigMapsPath}/greetings`, { data: { a: "b" } }, mergePatch);
  expect(dataOf(unchanged)).toEqual({ greeting: "hello", a: "b" });
});

test("a policy whose expression fails to compile or has the wrong type is rejected", async () => {
  await using api = await startServer();
  const spec = {
    reinvocationPolicy: "Never",
    matchConstraints: { resourceRules: [rule("configmaps")] },
    mutations: [jsonPatch("[1]"), apply("Object{"), apply("[JSONPatch{op: 'x'}]")],
  };
  const { code, body } = await api.call("POST", policies, { metadata: { name: "p" }, spec });
  expect(code).toBe(422);
  expect(body.details.causes.map(({ field, message }: Record<string, string>) => [field, message])).toEqual([
    [
      "spec.mutations[0].jsonPatch.expression",
      'Invalid value: "[1]": must evaluate to list(JSONPatch) but got list(int)',
    ],
    [
      "spec.mutations[1].applyConfiguration.expression",
      expect.stringContaining("compilation failed: ERROR: <input>:1:8: Syntax error"),
    ],
    [
      "spec.mutations[2].applyConfiguration.expression",
      `Invalid value: "[JSONPatch{op: 'x'}]": must evaluate to Object but got list(JSONPatch)`,
    ],
  ]);
});

test("a policy is checked by both API validation and the CEL compiler", async () => {
  await using api = await startServer();
  const matchConstraints = { resourceRules: [{ ...rule("configmaps"), operations: ["DELETE"] }] };
  const spec = { matchConstraints, mutations: [jsonPatch("[")], reinvocationPolicy: "Never" };
  const { body } = await api.call("POST", policies, { metadata: { name: "p" }, spec });
  expect(body.details.causes).toMatchObject([
    { field: "spec.matchConstraints.resourceRules.operations" },
    { field: "spec.mutations[0].jsonPatch.expression" },
  ]);
});
