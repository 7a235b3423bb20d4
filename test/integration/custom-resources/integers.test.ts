/** Integers must keep all 64 bits on every path through the cluster. The tests check the raw response text. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { decodeBody, encodeBody, protobufMediaType } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { createWatchDecoder } from "#api/client/watch-stream.ts";
import { mergePatch } from "../apiserver/fixtures.ts";
import { admin } from "../apiserver/harness.ts";
import { patchWith, startWebhookServer, webhook } from "../apiserver/webhook-server.ts";
import type { TestCluster } from "../controllers/cluster.ts";
import {
  preserveUnknownSchema,
  createCrd,
  thingCrd,
  specSchema,
  startCustomCluster,
  thing,
  thingsPath,
  crdVersion,
} from "./definitions.ts";

const group = "integers.example.com";
const path = thingsPath(group);
const largest = 2n ** 63n - 1n;
const odd = 2n ** 53n + 1n;
const integer = { type: "integer" };
const schema = specSchema({
  value: { ...integer, format: "int64", maximum: largest },
  preset: { ...integer, default: odd },
  limited: { ...integer, maximum: odd - 1n },
  even: { ...integer, multipleOf: 2 },
  chosen: { ...integer, enum: [odd] },
  ruled: { ...integer, "x-kubernetes-validations": [{ rule: `self == ${odd}` }] },
  set: { type: "array", items: integer, "x-kubernetes-list-type": "set" },
  free: preserveUnknownSchema,
});

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startCustomCluster();
  const additionalPrinterColumns = [{ name: "Value", type: "integer", jsonPath: ".spec.value" }];
  await createCrd(
    cluster,
    thingCrd(group, [crdVersion("v1", schema, { additionalPrinterColumns }), crdVersion("v2", schema)]),
  );
});
afterAll(() => cluster[Symbol.asyncDispose]());

const create = (name: string, spec: object) => cluster.api.call("POST", path, thing(group, name, { spec }));
const sentAs = (type: string) => ({ headers: { "content-type": type } });
const read = (url: string, accept = "application/json") =>
  cluster.transportAs(admin)(new Request(`https://api.test${url}`, { headers: { accept } }));
const readText = async (url: string, accept?: string) => (await read(url, accept)).text();

test("a custom resource preserves 64-bit integers in every version and format", async () => {
  const spec = { value: largest, free: { list: [-largest - 1n] } };
  const text = `{"value":${largest},"free":{"list":[-9223372036854775808]},"preset":${odd}}`;
  expect((await create("read", spec)).text).toContain(text);
  expect(await readText(thingsPath(group, "v2"))).toContain(text);
  expect(await readText(path, "application/yaml")).toContain(`value: ${largest}\n`);
  expect(await readText(path, "application/json;as=Table;v=v1;g=meta.k8s.io")).toContain(`["read",${largest}]`);
  const events = (await read(`${path}?watch=1&fieldSelector=metadata.name=read`)).body!.getReader();
  expect(createWatchDecoder().push((await events.read()).value)).toMatchObject([{ object: { spec } }]);
  await events.cancel();
});

test("a patch that changes only the last digit of a 64-bit integer takes effect", async () => {
  await create("patched", { value: largest });
  const merged = await cluster.api.call("PATCH", `${path}/patched`, { spec: { value: largest - 1n } }, mergePatch);
  expect(merged.body.metadata.generation).toBe(2);
  const check = async (value: bigint) => {
    const patch = [{ op: "test", path: "/spec/value", value }];
    return (await cluster.api.call("PATCH", `${path}/patched`, patch, sentAs("application/json-patch+json"))).code;
  };
  expect([await check(largest), await check(largest - 1n)]).toEqual([422, 200]);
});

test("server-side apply distinguishes adjacent 64-bit integers", async () => {
  const apply = (manager: string, spec: string) => {
    const body = `apiVersion: ${group}/v1\nkind: Thing\nmetadata: { name: applied }\nspec: { ${spec} }`;
    const url = `${path}/applied?fieldManager=${manager}`;
    return cluster.api.call("PATCH", url, body, sentAs("application/apply-patch+yaml"));
  };
  await apply("a", `value: ${largest}, set: [${largest}]`);
  expect((await apply("b", `value: ${largest - 1n}`)).code).toBe(409);
  expect((await apply("b", `set: [${largest - 1n}]`)).text).toContain(`"set":[${largest},${largest - 1n}]`);
  expect((await apply("a", "set: []")).text).toContain(`"set":[${largest - 1n}]`);
});

test.each([
  ["value", largest, largest + 1n],
  ["limited", odd - 1n, odd],
  ["even", odd + 1n, odd],
  ["chosen", odd, odd - 1n],
  ["ruled", odd, odd - 1n],
])("schema validation of the field %s uses full 64-bit precision", async (field, right, wrong) => {
  expect((await create(field, { [field]: wrong })).body.message).toContain(`is invalid`);
  expect((await create(field, { [field]: right })).code).toBe(201);
});

test("a webhook patch preserves 64-bit integers in the patch and in the object", async () => {
  using hooks = await startWebhookServer();
  const configurations = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations";
  const rules = [{ operations: ["CREATE"], apiGroups: [group], apiVersions: ["v1"], resources: ["things"] }];
  const service = hooks.serve("/add", () => patchWith({ op: "add", path: "/spec/ruled", value: odd }));
  const webhooks = [webhook("add", service, { rules })];
  await cluster.api.call("POST", configurations, { metadata: { name: "add" }, webhooks });
  const { text } = await create("hooked", { value: largest });
  await cluster.api.call("DELETE", `${configurations}/add`);
  expect(text).toContain(`{"value":${largest},"preset":${odd},"ruled":${odd}}`);
});

test.each(["Deployment", "StatefulSet"])("a protobuf %s passes exact 64-bit integers to its pods", async (kind) => {
  const name = kind.toLowerCase();
  const spec = {
    nodeName: "node",
    containers: [{ name: "main", image: "web" }],
    terminationGracePeriodSeconds: largest,
    tolerations: [{ operator: "Exists", effect: "NoExecute", tolerationSeconds: -odd }],
  };
  const workload = {
    apiVersion: "apps/v1",
    kind,
    metadata: { name },
    spec: { selector: { matchLabels: { name } }, template: { metadata: { labels: { name } }, spec } },
  };
  const url = `/apis/apps/v1/namespaces/default/${name}s`;
  await cluster.api.call("POST", url, encodeBody(workload, protobufMediaType), sentAs(protobufMediaType));
  const { pods, client } = cluster;
  const { metadata } = await cluster.until(
    () => [...pods.list()].find((each) => each.metadata.labels?.["name"] === name),
    pods,
  );
  expect(await client.get(resourceReferences.pods, { namespace: "default", name: metadata.name })).toMatchObject({
    spec,
  });
  const bytes = await (await read(`${url}/${name}`, protobufMediaType)).bytes();
  expect(decodeBody({ bytes, contentType: protobufMediaType }).object).toMatchObject(workload);
  const deleted = await cluster.api.call("DELETE", `/api/v1/namespaces/default/pods/${metadata.name}`);
  expect(deleted.body.metadata.deletionTimestamp).toMatch(/^23\d\d-/);
});
