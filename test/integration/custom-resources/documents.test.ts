/** Discovery and OpenAPI documents for custom resources. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { JSONSchemaProps } from "#api/types/apiextensions.v1.ts";
import { eventually } from "../../support/eventually.ts";
import { mergePatch } from "../apiserver/fixtures.ts";
import type { TestCluster } from "../controllers/cluster.ts";
import {
  preserveUnknownSchema,
  createCrd,
  thingCrd,
  crdCollectionPath,
  specSchema,
  startCustomCluster,
  stringJsonSchema,
  deleteCrd,
  crdVersion,
} from "./definitions.ts";

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startCustomCluster();
});
afterAll(async () => cluster[Symbol.asyncDispose]());

// oxlint-disable-next-line typescript/no-explicit-any
type Schema = any;

const nameOf = (group: string, of = "v1", kind = "Thing"): string =>
  [...group.split(".").toReversed(), of, kind].join(".");

async function v2(name: string): Promise<Schema> {
  return (await cluster.api.call("GET", "/openapi/v2")).body.definitions[name];
}

async function v3(group: string, name: string, of = "v1"): Promise<Schema> {
  const { body } = await cluster.api.call("GET", `/openapi/v3/apis/${group}/${of}`);
  return body?.components?.schemas[name];
}

/** Removes the fields common to all objects. */
function own({ properties: { apiVersion: _a, kind: _k, metadata: _m, ...properties }, ...schema }: Schema): Schema {
  delete schema["x-kubernetes-group-version-kind"];
  return { ...schema, properties };
}

const foo: JSONSchemaProps = {
  description: "Foo CRD for Testing",
  ...specSchema(
    {
      bars: {
        description: "List of Bars and their specs.",
        type: "array",
        items: {
          type: "object",
          required: ["name"],
          properties: { name: stringJsonSchema, age: { ...stringJsonSchema, default: "1" } },
        },
      },
      port: { "x-kubernetes-int-or-string": true },
      mood: { type: "string", enum: ["Great", "Down"], nullable: true },
    },
    { description: "Specification of Foo", "x-kubernetes-validations": [{ rule: "has(self.port)" }] },
  ),
};

describe("CustomResourcePublishOpenAPI", () => {
  test("works for CRD with validation schema", async () => {
    const group = "schema.example.com";
    await createCrd(cluster, thingCrd(group, [crdVersion("v1", foo)]));
    const published = await v3(group, nameOf(group));
    expect(published["x-kubernetes-group-version-kind"]).toEqual([{ group, kind: "Thing", version: "v1" }]);
    const { spec } = foo.properties!;
    const port = { "x-kubernetes-int-or-string": true, anyOf: [{ type: "integer" }, { type: "string" }] };
    expect(own(published)).toEqual({
      ...foo,
      properties: { spec: { ...spec, properties: { ...spec!.properties, port } } },
    });
    const old = own(await v2(nameOf(group)));
    expect(old.properties.spec.properties).toEqual({
      bars: {
        ...spec!.properties!["bars"],
        items: { type: "object", required: ["name"], properties: { name: stringJsonSchema, age: stringJsonSchema } },
      },
      port: { "x-kubernetes-int-or-string": true },
      mood: { enum: ["Great", "Down"] },
    });
  });

  test("works for CRD without validation schema", async () => {
    const group = "empty.example.com";
    await createCrd(cluster, thingCrd(group, [crdVersion("v1", { type: "object" })]));
    expect(own(await v2(nameOf(group)))).toEqual({ type: "object", properties: {} });
  });

  test("works for CRD preserving unknown fields at the schema root", async () => {
    const group = "root.example.com";
    await createCrd(
      cluster,
      thingCrd(group, [crdVersion("v1", { ...foo, "x-kubernetes-preserve-unknown-fields": true })]),
    );
    const { "x-kubernetes-group-version-kind": _, ...published } = await v2(nameOf(group));
    expect(published).toEqual({ type: "object" });
  });

  test("works for CRD preserving unknown fields in an embedded object", async () => {
    const group = "nested.example.com";
    const open = { ...preserveUnknownSchema, description: "Anything", properties: { known: stringJsonSchema } };
    await createCrd(cluster, thingCrd(group, [crdVersion("v1", { type: "object", properties: { spec: open } })]));
    const { properties: _properties, type: _type, ...shown } = open;
    expect(own(await v2(nameOf(group))).properties.spec).toEqual(shown);
    expect(own(await v3(group, nameOf(group))).properties.spec).toEqual(open);
  });

  test("works for multiple CRDs of different groups, of one group but different versions, and of different kinds", async () => {
    const others = { names: { plural: "others", kind: "Other" } };
    await createCrd(cluster, thingCrd("multi.example.com", [crdVersion("v2", foo), crdVersion("v3", foo)]));
    await createCrd(cluster, thingCrd("multi.example.com", [crdVersion("v2", foo)], others));
    await createCrd(cluster, thingCrd("second.example.com", [crdVersion("v2", foo)]));
    const { definitions } = (await cluster.api.call("GET", "/openapi/v2")).body;
    for (const name of [
      nameOf("multi.example.com", "v2"),
      nameOf("multi.example.com", "v3"),
      nameOf("multi.example.com", "v2", "Other"),
      nameOf("second.example.com", "v2"),
    ]) {
      expect(definitions).toContainKeys([name, `${name}List`]);
    }
  });

  test("updates the published spec when one version gets renamed", async () => {
    const group = "renamed.example.com";
    await createCrd(cluster, thingCrd(group, [crdVersion("v2", foo), crdVersion("v3", foo)]));
    const index = async () => (await cluster.api.call("GET", "/openapi/v3")).body.paths;
    const before = await index();
    const versions = [crdVersion("v2", foo, { storage: true }), crdVersion("v4", foo)];
    await cluster.api.call("PATCH", `${crdCollectionPath}/things.${group}`, { spec: { versions } }, mergePatch);
    const after = await index();
    expect([`apis/${group}/v3` in after, `apis/${group}/v4` in after]).toEqual([false, true]);
    expect(await v3(group, nameOf(group, "v4"), "v4")).toBeDefined();
    // Clients refetch only the documents that changed.
    expect(after["api/v1"]).toEqual(before["api/v1"]);
    expect(after[`apis/${group}/v2`]).not.toEqual(before[`apis/${group}/v2`]);
  });

  test("removes definition from spec when one version gets changed to not be served", async () => {
    const group = "unserved.example.com";
    await createCrd(cluster, thingCrd(group, [crdVersion("v5", foo), crdVersion("v6alpha1", foo)]));
    expect(await v2(nameOf(group, "v6alpha1"))).toBeDefined();
    const versions = [crdVersion("v5", foo, { storage: true }), crdVersion("v6alpha1", foo, { served: false })];
    await cluster.api.call("PATCH", `${crdCollectionPath}/things.${group}`, { spec: { versions } }, mergePatch);
    expect([await v2(nameOf(group, "v6alpha1")), (await v2(nameOf(group, "v5"))) !== undefined]).toEqual([
      undefined,
      true,
    ]);
  });

  test("publishes the schema as protobuf, for older clients", async () => {
    const accept = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf";
    const { code, text: bytes } = await cluster.api.call("GET", "/openapi/v2", undefined, { headers: { accept } });
    expect([code, bytes.includes("com.example.schema.v1.Thing")]).toEqual([200, true]);
  });
});

describe("AggregatedDiscovery", () => {
  const aggregated = { headers: { accept: "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList" } };
  const groups = async (): Promise<Schema[]> =>
    (await cluster.api.call("GET", "/apis", undefined, aggregated)).body.items;

  test("should support aggregated discovery interface for CRDs", async () => {
    const group = "discovered.example.com";
    const names = { plural: "things", kind: "Thing", shortNames: ["th"], categories: ["all"] };
    const versions = [
      crdVersion("v1beta1", preserveUnknownSchema),
      crdVersion("v1", preserveUnknownSchema, { subresources: { status: {} } }),
    ];
    await createCrd(cluster, thingCrd(group, versions, { names, scope: "Cluster" }));
    const found = (await groups()).find(({ metadata }) => metadata.name === group);
    const verbs = ["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"];
    const resource = {
      resource: "things",
      responseKind: { group, kind: "Thing" },
      scope: "Cluster",
      singularResource: "thing",
      shortNames: ["th"],
      categories: ["all"],
      verbs,
    };
    expect(found.versions).toMatchObject([
      { version: "v1", freshness: "Current", resources: [{ ...resource, subresources: [{ subresource: "status" }] }] },
      { version: "v1beta1", resources: [resource] },
    ]);
    await deleteCrd(cluster, `things.${group}`);
    expect((await groups()).some(({ metadata }) => metadata.name === group)).toBe(false);
  });
});

test.each([{ $schema: "x" }, { dependencies: {} }])(
  "a schema with %j cannot be published, and is rejected",
  async (own) => {
    const sent = thingCrd("refused.example.com", [crdVersion("v1", specSchema({}, own))]);
    expect((await cluster.api.call("POST", crdCollectionPath, sent)).body.message).toEndWith("is not supported");
  },
);

test("deleting a StorageClass returns the object, as its OpenAPI spec declares", async () => {
  const path = "/apis/storage.k8s.io/v1/storageclasses";
  await cluster.api.call("POST", path, { metadata: { name: "gone" }, provisioner: "example.com/disk" });
  expect((await cluster.api.call("DELETE", `${path}/gone`)).body.kind).toBe("StorageClass");
  const { paths } = (await cluster.api.call("GET", "/openapi/v3/apis/storage.k8s.io/v1")).body;
  expect(paths[`${path}/{name}`].delete.responses[200].content["application/json"].schema.$ref).toEndWith(
    ".StorageClass",
  );
});

test("an installed group is listed before kubun's group, so kubectl prefers it for an ambiguous name", async () => {
  await createCrd(
    cluster,
    thingCrd("velero.io", [crdVersion("v1", preserveUnknownSchema)], { names: { plural: "backups", kind: "Backup" } }),
  );
  const names = async () => (await cluster.api.call("GET", "/apis")).body.groups.map(({ name }: Schema) => name);
  await eventually("the kinds of kubun", async () => (await names()).includes("kubun.dev"));
  expect((await names()).slice(-2)).toEqual(["velero.io", "kubun.dev"]);
});

test("kubectl resolves `workloads` to Kueue's CRD, as it does where the built-in kind is disabled", async () => {
  const order = async () =>
    (await cluster.api.call("GET", "/apis")).body.groups
      .map(({ name }: Schema) => name)
      .filter((name: string) => /^(scheduling|node|kueue)\./.test(name));
  expect(await order()).toEqual(["scheduling.k8s.io", "node.k8s.io"]);
  await createCrd(
    cluster,
    thingCrd("kueue.x-k8s.io", [crdVersion("v1", preserveUnknownSchema)], {
      names: { plural: "workloads", kind: "Workload" },
    }),
  );
  expect(await order()).toEqual(["node.k8s.io", "kueue.x-k8s.io", "scheduling.k8s.io"]);
});
