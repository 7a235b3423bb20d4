/** Server-side apply for custom resources, which merges as specified in their schema. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { TestCluster } from "../controllers/cluster.ts";
import { mergePatch } from "../apiserver/fixtures.ts";
import {
  createCrd,
  thingCrd,
  codeAndMessageOf,
  specSchema,
  startCustomCluster,
  stringJsonSchema,
  thingsPath,
  crdVersion,
} from "./definitions.ts";

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startCustomCluster();
});
afterAll(async () => cluster[Symbol.asyncDispose]());

const headers = { "content-type": "application/apply-patch+yaml" };

const applyAs = (manager: string, path: string, apiVersion: string, spec: object, query = "") =>
  cluster.api.call(
    "PATCH",
    `${path}/one?fieldManager=${manager}${query}`,
    { apiVersion, kind: "Thing", metadata: { name: "one" }, spec },
    { headers },
  );

const port = {
  type: "object",
  required: ["number"],
  properties: { number: { type: "integer" }, name: stringJsonSchema },
};
const schema = specSchema(
  {
    replicas: { type: "integer" },
    ports: { type: "array", items: port, "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["number"] },
    tags: { type: "array", items: stringJsonSchema, "x-kubernetes-list-type": "set" },
    lines: { type: "array", items: stringJsonSchema },
    whole: { type: "object", "x-kubernetes-map-type": "atomic", additionalProperties: stringJsonSchema },
  },
  { "x-kubernetes-validations": [{ rule: "!has(self.ports) || size(self.ports) < 3", message: "two ports at most" }] },
);
const scale = { specReplicasPath: ".spec.replicas", statusReplicasPath: ".status.replicas" };

test("ServerSideApply should work for CRDs", async () => {
  const group = "apply.example.com";
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", schema, { subresources: { status: {}, scale } })]));
  const apply = (manager: string, spec: object, query?: string) =>
    applyAs(manager, thingsPath(group), `${group}/v1`, spec, query);

  const created = await apply("a", { replicas: 1, ports: [{ number: 80, name: "x" }], tags: ["a"], lines: ["1"] });
  expect([created.code, created.body.metadata.managedFields[0].operation]).toEqual([201, "Apply"]);
  const both = await apply("b", { ports: [{ number: 443 }], tags: ["b"] });
  expect(both.body.spec).toEqual({
    replicas: 1,
    ports: [{ number: 80, name: "x" }, { number: 443 }],
    tags: ["a", "b"],
    lines: ["1"],
  });

  expect(codeAndMessageOf(await apply("b", { replicas: 2 }))).toEqual([
    409,
    'Apply failed with 1 conflict: conflict with "a": .spec.replicas',
  ]);
  const forced = await apply("b", { replicas: 2 }, "&force=true");
  expect(forced.body.spec).toEqual({ replicas: 2, ports: [{ number: 80, name: "x" }], tags: ["a"], lines: ["1"] });

  await cluster.api.call("PATCH", `${thingsPath(group)}/one/scale`, { spec: { replicas: 5 } }, mergePatch);
  expect(codeAndMessageOf(await apply("b", { replicas: 2 }))[0]).toBe(409);

  const ports = [1, 2, 3].map((number) => ({ number }));
  expect(codeAndMessageOf(await apply("c", { ports }))).toEqual([
    422,
    'Thing.apply.example.com "one" is invalid: spec: Invalid value: two ports at most',
  ]);
  const unknown = await apply("c", { color: "red" });
  expect(codeAndMessageOf(unknown)).toEqual([
    400,
    "failed to create typed patch object (/one; apply.example.com/v1, Kind=Thing): .spec.color: field not declared in schema",
  ]);
});

test("fields applied in one version are also owned in others", async () => {
  const group = "versions.example.com";
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", schema), crdVersion("v1beta1", schema)]));
  const path = (name: string) => thingsPath(group, name);
  await applyAs("a", path("v1beta1"), `${group}/v1beta1`, { replicas: 1, tags: ["a"] });
  expect(codeAndMessageOf(await applyAs("b", path("v1"), `${group}/v1`, { replicas: 2 }))).toEqual([
    409,
    `Apply failed with 1 conflict: conflict with "a": .spec.replicas`,
  ]);
  const moved = await applyAs("a", path("v1"), `${group}/v1`, { replicas: 3 });
  expect(moved.body.spec).toEqual({ replicas: 3 });
});

test("an atomic list can be changed to a map-type list", async () => {
  const group = "changes.example.com";
  const list = (own: object) => specSchema({ list: { type: "array", items: stringJsonSchema, ...own } });
  const made = await createCrd(cluster, thingCrd(group, [crdVersion("v1", list({}))]));
  await applyAs("a", thingsPath(group), `${group}/v1`, { list: ["a", "b"] });
  const set = {
    ...made,
    spec: { ...made.spec, versions: [crdVersion("v1", list({ "x-kubernetes-list-type": "set" }), { storage: true })] },
  };
  const { code } = await cluster.api.call(
    "PUT",
    `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/things.${group}`,
    set,
  );
  expect(code).toBe(200);
  const more = await applyAs("b", thingsPath(group), `${group}/v1`, { list: ["c"] });
  expect(more.body.spec).toEqual({ list: ["a", "b", "c"] });
});
