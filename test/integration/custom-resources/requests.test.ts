/** Requests for custom resources: field validation, field selectors, subresources and tables. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { JSONSchemaProps } from "#api/types/apiextensions.v1.ts";
import { mergePatch, strategicPatch } from "../apiserver/fixtures.ts";
import type { TestCluster } from "../controllers/cluster.ts";
import {
  preserveUnknownSchema,
  createCrd,
  thingCrd,
  codeAndMessageOf,
  specSchema,
  startCustomCluster,
  stringJsonSchema,
  thing,
  thingsPath,
  crdVersion,
} from "./definitions.ts";

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startCustomCluster();
});
afterAll(async () => cluster[Symbol.asyncDispose]());

const warnings = (headers: Headers): string[] =>
  [...(headers.get("warning") ?? "").matchAll(/299 - "((?:[^"\\]|\\.)*)"/g)].map(([, each]) =>
    each!.replaceAll("\\", ""),
  );

test("a finalizer without a domain causes only a warning", async () => {
  const group = "finalizers.example.com";
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]));
  const metadata = { name: "a", finalizers: ["finalizer.example.com"] };
  const made = await cluster.api.call("POST", thingsPath(group), { ...thing(group, "a"), metadata });
  expect([made.code, warnings(made.headers)]).toEqual([201, [expect.stringContaining("prefer a domain-qualified")]]);
  const patch = (name: string) =>
    cluster.api.call("PATCH", `${thingsPath(group)}/a`, { metadata: { finalizers: [name] } }, mergePatch);
  expect([(await patch("other")).code, (await patch("no spaces")).code]).toEqual([200, 422]);
});

describe("FieldValidation", () => {
  const embedded: JSONSchemaProps = { ...preserveUnknownSchema, "x-kubernetes-embedded-resource": true };
  const strict = "?fieldValidation=Strict";

  test("should create/apply a CR with unknown fields for CRD with no validation schema", async () => {
    const group = "open.example.com";
    await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]));
    const made = await cluster.api.call(
      "POST",
      thingsPath(group) + strict,
      thing(group, "a", { spec: { foo: "bar" } }),
    );
    expect([made.code, made.body.spec, warnings(made.headers)]).toEqual([201, { foo: "bar" }, []]);
  });

  test("should detect duplicates in a CR when preserving unknown fields", async () => {
    const body = JSON.stringify(thing("open.example.com", "b", { spec: { foo: "bar" } })).replace(
      '"foo":"bar"',
      '"foo":"bar","foo":"baz"',
    );
    const refused = await cluster.api.call("POST", thingsPath("open.example.com") + strict, body);
    expect(codeAndMessageOf(refused)).toEqual([400, expect.stringContaining('duplicate field "spec.foo"')]);
  });

  test("should create/apply an invalid CR with extra properties for CRD with validation schema", async () => {
    const group = "closed.example.com";
    await createCrd(
      cluster,
      thingCrd(group, [crdVersion("v1", specSchema({ known: stringJsonSchema, template: embedded }))]),
    );
    const object = thing(group, "a", { spec: { known: "x", extra: 1 } });
    const unknown = 'unknown field "spec.extra"';
    expect(codeAndMessageOf(await cluster.api.call("POST", thingsPath(group) + strict, object))).toEqual([
      400,
      expect.stringContaining(`strict decoding error: ${unknown}`),
    ]);
    const warned = await cluster.api.call("POST", thingsPath(group), object);
    expect([warned.code, warned.body.spec, warnings(warned.headers)]).toEqual([201, { known: "x" }, [unknown]]);
    const patched = await cluster.api.call(
      "PATCH",
      `${thingsPath(group)}/a${strict}`,
      { spec: { extra: 1 } },
      mergePatch,
    );
    expect(codeAndMessageOf(patched)).toEqual([400, expect.stringContaining(unknown)]);
  });

  test("should detect unknown metadata fields in both the root and embedded object of a CR", async () => {
    const group = "closed.example.com";
    const template = { apiVersion: "v1", kind: "Pod", metadata: { unknownSubMeta: 1 }, spec: { any: 1 } };
    const object = { ...thing(group, "b", { spec: { template } }), metadata: { name: "b", unknownMeta: 1 } };
    const refused = await cluster.api.call("POST", thingsPath(group) + strict, object);
    expect(codeAndMessageOf(refused)[1]).toContain(
      'unknown field "metadata.unknownMeta", unknown field "spec.template.metadata.unknownSubMeta"',
    );
  });
});

describe("CustomResourceFieldSelectors", () => {
  test("MUST list and watch custom resources matching the field selector", async () => {
    const group = "selectors.example.com";
    const schema = specSchema({ color: stringJsonSchema, port: { type: "integer" } });
    const selectableFields = [{ jsonPath: ".spec.color" }, { jsonPath: ".spec.port" }];
    await createCrd(
      cluster,
      thingCrd(group, [crdVersion("v1", schema, { selectableFields }), crdVersion("v2", schema)]),
    );
    const events = await cluster.api.watch(`${thingsPath(group)}?fieldSelector=spec.color=blue`);
    for (const [name, color, port] of [
      ["a", "blue", 80],
      ["b", "green", 80],
      ["c", "blue", 443],
    ]) {
      await cluster.api.call("POST", thingsPath(group), thing(group, String(name), { spec: { color, port } }));
    }
    const names = async (selector: string) => {
      const { body } = await cluster.api.call("GET", `${thingsPath(group)}?fieldSelector=${selector}`);
      return body.items.map((each: { metadata: { name: string } }) => each.metadata.name);
    };
    expect(await names("spec.color=blue")).toEqual(["a", "c"]);
    expect(await names("spec.color=blue,spec.port=80")).toEqual(["a"]);
    expect(await names("spec.color!=blue")).toEqual(["b"]);
    await cluster.api.call("PATCH", `${thingsPath(group)}/a`, { spec: { color: "green" } }, mergePatch);
    expect(await events.names(3)).toEqual(["ADDED a", "ADDED c", "DELETED a"]);
    events.close();
    const other = await cluster.api.call("GET", `${thingsPath(group, "v2")}?fieldSelector=spec.color=blue`);
    expect(codeAndMessageOf(other)).toEqual([400, "field label not supported: spec.color"]);
  });
});

describe("subresources", () => {
  const group = "scaled.example.com";
  const schema: JSONSchemaProps = {
    type: "object",
    properties: {
      spec: { type: "object", properties: { size: { type: "integer", maximum: 5 } } },
      status: { type: "object", properties: { size: { type: "integer" }, selector: stringJsonSchema } },
    },
  };
  const scale = {
    specReplicasPath: ".spec.size",
    statusReplicasPath: ".status.size",
    labelSelectorPath: ".status.selector",
  };

  beforeAll(async () => {
    await createCrd(cluster, thingCrd(group, [crdVersion("v1", schema, { subresources: { status: {}, scale } })]));
    await cluster.api.call("POST", thingsPath(group), thing(group, "a", { spec: { size: 1 }, status: { size: 9 } }));
  });

  test("a status update only changes the status and not the generation", async () => {
    const path = `${thingsPath(group)}/a`;
    expect((await cluster.api.call("GET", path)).body.status).toBeUndefined();
    const change = { spec: { size: 3 }, status: { size: 1, selector: "app=a" } };
    const status = await cluster.api.call("PATCH", `${path}/status`, change, mergePatch);
    expect([status.body.spec, status.body.status, status.body.metadata.generation]).toEqual([
      { size: 1 },
      change.status,
      1,
    ]);
    const spec = await cluster.api.call("PATCH", path, change, mergePatch);
    expect([spec.body.spec, spec.body.metadata.generation]).toEqual([{ size: 3 }, 2]);
    const wrong = await cluster.api.call("PATCH", `${path}/status`, { status: { size: "x" } }, mergePatch);
    expect(codeAndMessageOf(wrong)[1]).toContain(
      'status.size: Invalid value: "string": size in body must be of type integer: "string"',
    );
  });

  test("the scale subresource uses the CRD's JSON paths", async () => {
    const path = `${thingsPath(group)}/a/scale`;
    const { body } = await cluster.api.call("GET", path);
    expect([body.kind, body.spec, body.status]).toEqual(["Scale", { replicas: 3 }, { replicas: 1, selector: "app=a" }]);
    const scaled = await cluster.api.call("PUT", path, { ...body, spec: { replicas: 5 } });
    expect([scaled.code, scaled.body.spec]).toEqual([200, { replicas: 5 }]);
    expect((await cluster.api.call("GET", `${thingsPath(group)}/a`)).body.spec).toEqual({ size: 5 });
    const tooMany = await cluster.api.call("PATCH", path, { spec: { replicas: 6 } }, mergePatch);
    expect(codeAndMessageOf(tooMany)[1]).toContain("spec.size in body should be less than or equal to 5");
  });
});

test("tables and partial metadata are served, and unsupported formats are rejected", async () => {
  const group = "printed.example.com";
  const additionalPrinterColumns = [
    { name: "Ready", type: "string", jsonPath: '.status.conditions[?(@.type=="Ready")].status' },
    { name: "Size", type: "integer", jsonPath: ".spec.size", priority: 1 },
    { name: "Age", type: "date", jsonPath: ".metadata.creationTimestamp" },
  ];
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema, { additionalPrinterColumns })]));
  const status = {
    conditions: [
      { type: "Other", status: "False" },
      { type: "Ready", status: "True" },
    ],
  };
  await cluster.api.call("POST", thingsPath(group), thing(group, "a", { spec: { size: 2 }, status }));
  const as = (form: string, of = "json") => ({
    headers: { accept: `application/${of};as=${form};g=meta.k8s.io;v=v1` },
  });
  const table = (await cluster.api.call("GET", thingsPath(group), undefined, as("Table"))).body;
  expect(
    table.columnDefinitions.map(({ name, priority }: { name: string; priority: number }) => [name, priority]),
  ).toEqual([
    ["Name", 0],
    ["Ready", 0],
    ["Size", 1],
    ["Age", 0],
  ]);
  expect(table.rows[0].cells).toEqual(["a", "True", 2, expect.stringMatching(/^\ds$/)]);
  const metadata = await cluster.api.call("GET", thingsPath(group), undefined, as("PartialObjectMetadataList"));
  expect(metadata.body.items[0].spec).toBeUndefined();
  const protobuf = { headers: { accept: "application/vnd.kubernetes.protobuf" } };
  expect((await cluster.api.call("GET", thingsPath(group), undefined, protobuf)).code).toBe(406);
  expect((await cluster.api.call("PATCH", `${thingsPath(group)}/a`, {}, strategicPatch)).code).toBe(415);
});

test("requests for a deprecated version return a warning", async () => {
  const group = "old.example.com";
  const versions = [
    crdVersion("v1", preserveUnknownSchema),
    crdVersion("v1beta1", preserveUnknownSchema, { deprecated: true }),
  ];
  const own = { deprecated: true, deprecationWarning: "use something else" };
  await createCrd(cluster, thingCrd(group, [...versions, crdVersion("v1alpha1", preserveUnknownSchema, own)]));
  const told = async (of: string) => warnings((await cluster.api.call("GET", thingsPath(group, of))).headers);
  expect(await told("v1")).toEqual([]);
  expect(await told("v1beta1")).toEqual([`${group}/v1beta1 Thing is deprecated; use ${group}/v1 Thing`]);
  expect(await told("v1alpha1")).toEqual(["use something else"]);
});
