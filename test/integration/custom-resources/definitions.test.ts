/** Creating, changing and deleting CustomResourceDefinitions, partly from upstream's conformance tests. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { mergePatch } from "../apiserver/fixtures.ts";
import type { TestCluster } from "../controllers/cluster.ts";
import {
  preserveUnknownSchema,
  createCrd,
  thingCrd,
  crdCollectionPath,
  codeAndMessageOf,
  specSchema,
  startCustomCluster,
  stringJsonSchema,
  thing,
  thingsPath,
  deleteCrd,
  crdVersion,
} from "./definitions.ts";

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startCustomCluster();
});
afterAll(async () => cluster[Symbol.asyncDispose]());

const conditionsOf = ({ status }: CustomResourceDefinition) =>
  Object.fromEntries((status?.conditions ?? []).map(({ type, status: is, reason }) => [type, `${is} ${reason}`]));

describe("CustomResourceDefinition resources", () => {
  test("Simple CustomResourceDefinition creating/deleting custom resource definition objects works", async () => {
    const established = await createCrd(
      cluster,
      thingCrd("simple.example.com", [crdVersion("v1", preserveUnknownSchema)]),
    );
    expect(established.status).toMatchObject({
      acceptedNames: { plural: "things", singular: "thing", kind: "Thing", listKind: "ThingList" },
      storedVersions: ["v1"],
    });
    expect(conditionsOf(established)).toEqual({
      NamesAccepted: "True NoConflicts",
      Established: "True InitialNamesAccepted",
    });
    await deleteCrd(cluster, "things.simple.example.com");
    expect((await cluster.api.call("GET", "/apis/simple.example.com")).code).toBe(404);
  });

  test("Simple CustomResourceDefinition listing custom resource definition objects works", async () => {
    const groups = ["one.list.example.com", "two.list.example.com"];
    for (const group of groups) {
      const labelled = thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]);
      labelled.metadata.labels = { suite: "list" };
      await createCrd(cluster, labelled);
    }
    const selected = `${crdCollectionPath}?labelSelector=suite=list`;
    const { body } = await cluster.api.call("GET", selected);
    expect(body.items.map((each: CustomResourceDefinition) => each.spec.group)).toEqual(groups);
    const events = await cluster.api.watch(`${selected}&resourceVersion=${body.metadata.resourceVersion}`);
    await cluster.api.call("DELETE", selected);
    for (let left = groups.length; left > 0;) if ((await events.next())!.type === "DELETED") left--;
    events.close();
    expect((await cluster.api.call("GET", selected)).body.items).toEqual([]);
  });

  test("Simple CustomResourceDefinition getting/updating/patching custom resource definition status sub-resource works", async () => {
    const { metadata } = await createCrd(
      cluster,
      thingCrd("status.example.com", [crdVersion("v1", preserveUnknownSchema)]),
    );
    const path = `${crdCollectionPath}/${metadata.name}/status`;
    const { body } = await cluster.api.call("GET", path);
    const added = { type: "StatusUpdate", status: "True", reason: "E2E", message: "Set from e2e test" };
    const changed = { ...body, spec: { ...body.spec, scope: "Cluster" } };
    changed.status.conditions.push({ ...added, lastTransitionTime: body.metadata.creationTimestamp });
    const updated = await cluster.api.call("PUT", path, changed);
    expect([updated.code, updated.body.spec.scope]).toEqual([200, "Namespaced"]);
    expect(conditionsOf(updated.body)).toHaveProperty("StatusUpdate", "True E2E");
    const patched = await cluster.api.call("PATCH", path, { status: { storedVersions: ["v1"] } }, mergePatch);
    expect([patched.code, patched.body.metadata.generation]).toEqual([200, 1]);
  });

  test("should include custom resource definition resources in discovery documents", async () => {
    const groups = (await cluster.api.call("GET", "/apis")).body.groups as { name: string }[];
    expect(groups.map(({ name }) => name)).toContain("apiextensions.k8s.io");
    const { resources } = (await cluster.api.call("GET", "/apis/apiextensions.k8s.io/v1")).body;
    expect(resources.map(({ name }: { name: string }) => name)).toEqual([
      "customresourcedefinitions",
      "customresourcedefinitions/status",
    ]);
  });

  test("custom resource defaulting for requests and from storage works", async () => {
    const group = "defaults.example.com";
    const schema = specSchema({ a: { type: "string", default: "A" }, b: stringJsonSchema });
    const { metadata } = await createCrd(cluster, thingCrd(group, [crdVersion("v1", schema)]));
    const made = await cluster.api.call("POST", thingsPath(group), thing(group, "one", { spec: {} }));
    expect(made.body.spec).toEqual({ a: "A" });
    const withB = specSchema({ a: { type: "string", default: "A" }, b: { type: "string", default: "B" } });
    const patch = { spec: { versions: [crdVersion("v1", withB, { storage: true })] } };
    expect((await cluster.api.call("PATCH", `${crdCollectionPath}/${metadata.name}`, patch, mergePatch)).code).toBe(
      200,
    );
    const one = await cluster.api.call("GET", `${thingsPath(group)}/one`);
    expect([one.body.spec, one.body.metadata.resourceVersion]).toEqual([
      { a: "A", b: "B" },
      made.body.metadata.resourceVersion,
    ]);
    expect((await cluster.api.call("GET", thingsPath(group))).body.items[0].spec).toEqual({ a: "A", b: "B" });
  });
});

describe("CustomResourceDefinition Watch", () => {
  test("watch on custom resource definition objects", async () => {
    const group = "watch.example.com";
    await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]));
    const events = await cluster.api.watch(thingsPath(group));
    await cluster.api.call("POST", thingsPath(group), thing(group, "a"));
    await cluster.api.call("PATCH", `${thingsPath(group)}/a`, { metadata: { labels: { x: "y" } } }, mergePatch);
    await cluster.api.call("DELETE", `${thingsPath(group)}/a`);
    expect(await events.names(3)).toEqual(["ADDED a", "MODIFIED a", "DELETED a"]);
    events.close();
  });
});

describe("CRD name conflicts", () => {
  test("a conflicting CRD's names are accepted only once the first CRD releases them", async () => {
    const group = "names.example.com";
    const named = (plural: string, kind: string, shortNames: string[]) =>
      thingCrd(group, [crdVersion("v1", preserveUnknownSchema)], { names: { plural, kind, shortNames } });
    await createCrd(cluster, named("firsts", "First", ["f"]));
    await cluster.api.call("POST", crdCollectionPath, named("seconds", "Second", ["f"]));
    const path = `${crdCollectionPath}/seconds.${group}`;
    const events = await cluster.api.watch(`${crdCollectionPath}?fieldSelector=metadata.name=seconds.${group}`);
    const conditions = async (wanted: string): Promise<Record<string, string>> => {
      for (let event = await events.next(); event !== undefined; event = await events.next()) {
        const found = conditionsOf(event.object);
        if (found["NamesAccepted"]?.startsWith(wanted)) return found;
      }
      throw new Error("the watch has ended");
    };
    expect(await conditions("False")).toEqual({
      NamesAccepted: "False ShortNamesConflict",
      Established: "False NotAccepted",
    });
    expect((await cluster.api.call("GET", path)).body.status.conditions[0].message).toBe('"f" is already in use');
    expect((await cluster.api.call("GET", `/apis/${group}/v1/seconds`)).code).toBe(404);
    await deleteCrd(cluster, `firsts.${group}`);
    expect(await conditions("True")).toEqual({
      NamesAccepted: "True NoConflicts",
      Established: "True InitialNamesAccepted",
    });
    expect((await cluster.api.call("GET", `/apis/${group}/v1/seconds`)).code).toBe(200);
    events.close();
  });
});

describe("CRD deletion", () => {
  test("deletes the objects first and waits for their finalizers", async () => {
    const group = "cleanup.example.com";
    const { metadata } = await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]));
    const held = thing(group, "held");
    await cluster.api.call("POST", thingsPath(group), {
      ...held,
      metadata: { name: "held", finalizers: ["example.com/mine"] },
    });
    await cluster.api.call("POST", thingsPath(group), thing(group, "free"));
    const objects = await cluster.api.watch(thingsPath(group));
    expect(await objects.names(2)).toEqual(["ADDED free", "ADDED held"]);
    const gone = deleteCrd(cluster, metadata.name);
    const first = [await objects.next(), await objects.next()];
    expect(first.map((event) => [event!.type, event!.object.metadata.name]).sort()).toEqual([
      ["DELETED", "free"],
      ["MODIFIED", "held"],
    ]);
    const refused = await cluster.api.call("POST", thingsPath(group), thing(group, "late"));
    expect(codeAndMessageOf(refused)).toEqual([
      405,
      "create not allowed while custom resource definition is terminating",
    ]);
    const apply = { headers: { "content-type": "application/apply-patch+yaml" } };
    const applied = await cluster.api.call(
      "PATCH",
      `${thingsPath(group)}/late?fieldManager=me`,
      thing(group, "late"),
      apply,
    );
    expect(codeAndMessageOf(applied)).toEqual(codeAndMessageOf(refused));
    await cluster.api.call("PATCH", `${thingsPath(group)}/held`, { metadata: { finalizers: null } }, mergePatch);
    await gone;
    expect(await objects.names(9)).toEqual(["DELETED held"]);
    expect((await cluster.api.call("GET", thingsPath(group))).code).toBe(404);
  });
});

describe("CRD updates", () => {
  test("an update closes watches, and an unserved version returns 404", async () => {
    const group = "served.example.com";
    const { metadata } = await createCrd(
      cluster,
      thingCrd(group, [crdVersion("v1", preserveUnknownSchema), crdVersion("v2", preserveUnknownSchema)]),
    );
    const watches = await Promise.all(
      [thingsPath(group), thingsPath(group, "v2")].map((path) => cluster.api.watch(path)),
    );
    const patch = [{ op: "replace", path: "/spec/versions/1/served", value: false }];
    const options = { headers: { "content-type": "application/json-patch+json" } };
    await cluster.api.call("PATCH", `${crdCollectionPath}/${metadata.name}`, patch, options);
    for (const each of watches) expect(await each.next()).toBeUndefined();
    expect((await cluster.api.call("GET", thingsPath(group, "v2"))).code).toBe(404);
    expect((await cluster.api.call("GET", thingsPath(group))).code).toBe(200);
  });

  test("stored objects stay readable, and storedVersions lists their version", async () => {
    const group = "stored.example.com";
    const { metadata } = await createCrd(
      cluster,
      thingCrd(group, [crdVersion("v1", preserveUnknownSchema), crdVersion("v2", preserveUnknownSchema)]),
    );
    await cluster.api.call("POST", thingsPath(group), thing(group, "old"));
    const path = `${crdCollectionPath}/${metadata.name}`;
    const versions = [
      crdVersion("v1", preserveUnknownSchema),
      crdVersion("v2", preserveUnknownSchema, { storage: true }),
    ];
    const moved = await cluster.api.call("PATCH", path, { spec: { versions } }, mergePatch);
    expect(moved.body.status.storedVersions).toEqual(["v1", "v2"]);
    await cluster.api.call("POST", thingsPath(group), thing(group, "new"));
    for (const of of ["v1", "v2"]) {
      const { body } = await cluster.api.call("GET", thingsPath(group, of));
      expect(body.items.map((each: { apiVersion: string }) => each.apiVersion)).toEqual(
        Array(2).fill(`${group}/${of}`),
      );
    }
    const dropped = await cluster.api.call("PATCH", path, { spec: { versions: [versions[1]] } }, mergePatch);
    expect(dropped.code).toBe(422);
    expect(dropped.body.message).toContain(
      'status.storedVersions[0]: Invalid value: "v1": missing from spec.versions; v1 was previously a storage version',
    );
  });

  test("immutable field changes and invalid values are rejected", async () => {
    const { metadata } = await createCrd(
      cluster,
      thingCrd("fixed.example.com", [crdVersion("v1", preserveUnknownSchema)]),
    );
    const path = `${crdCollectionPath}/${metadata.name}`;
    const change = async (spec: object) =>
      codeAndMessageOf(await cluster.api.call("PATCH", path, { spec }, mergePatch))[1];
    expect(await change({ scope: "Cluster" })).toContain('spec.scope: Invalid value: "Cluster": field is immutable');
    expect(await change({ versions: [crdVersion("v1", {}, { storage: true })] })).toContain(
      "spec.validation.openAPIV3Schema.type: Required value: must not be empty at the root",
    );
    const wrong = { ...thingCrd("k8s.io", [crdVersion("v1", preserveUnknownSchema)]), metadata: { name: "x" } };
    expect(codeAndMessageOf(await cluster.api.call("POST", crdCollectionPath, wrong))[1]).toContain(
      'metadata.name: Invalid value: "x": must be spec.names.plural+"."+spec.group',
    );
  });
});
