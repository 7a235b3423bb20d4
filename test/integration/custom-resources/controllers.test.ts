/** Garbage collection, namespace deletion, quotas and roles for custom resources created at runtime. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { KubeObject } from "#api/index.ts";
import type { ResourceQuota } from "#api/types/core.v1.ts";
import type { Role, RoleBinding } from "#api/types/rbac.v1.ts";
import { type Informer, type ResourceReference, resourceReferences } from "#api/client/index.ts";
import type { TestCluster } from "../controllers/cluster.ts";
import {
  preserveUnknownSchema,
  createCrd,
  thingCrd,
  codeAndMessageOf,
  startCustomCluster,
  thing,
  thingsPath,
  deleteCrd,
  crdVersion,
} from "./definitions.ts";

const { configMaps, customResourceDefinitions, namespaces, resourceQuotas, roles, roleBindings } = resourceReferences;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startCustomCluster();
});
afterAll(async () => cluster[Symbol.asyncDispose]());

const create = async (path: string, object: unknown): Promise<KubeObject> => {
  const { code, body, text } = await cluster.api.call("POST", path, object);
  if (code !== 201) throw new Error(text);
  return body;
};

const becomes = <T extends KubeObject>(
  informer: Informer<T>,
  key: string,
  is: (object: T | undefined) => boolean,
): Promise<unknown> => cluster.until(() => is(informer.get(key)), informer as never);

const isGone = (object: unknown) => object === undefined;

const referenceOf = (group: string): ResourceReference<KubeObject> => ({
  group,
  version: "v1",
  plural: "things",
  kind: "Thing",
  namespaced: true,
});

function ownedBy({ apiVersion, kind, metadata }: KubeObject, own: object = {}) {
  return { ownerReferences: [{ apiVersion, kind, name: metadata.name, uid: metadata.uid, ...own }] };
}

describe("Garbage collector", () => {
  test("should support cascading deletion of custom resources", async () => {
    const group = "cascade.example.com";
    await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]));
    const owner = await create(thingsPath(group), thing(group, "owner"));
    const middle = thing(group, "dependent");
    const dependent = await create(thingsPath(group), {
      ...middle,
      metadata: { ...middle.metadata, ...ownedBy(owner) },
    });
    await create("/api/v1/namespaces/default/configmaps", {
      metadata: { name: "last", ...ownedBy(dependent, { blockOwnerDeletion: true }) },
    });
    const copies = cluster.informers.informer(configMaps);
    await becomes(copies, "default/last", (object) => object !== undefined);
    await cluster.api.call("DELETE", `${thingsPath(group)}/owner`);
    await becomes(copies, "default/last", isGone);
    expect((await cluster.api.call("GET", `${thingsPath(group)}/dependent`)).code).toBe(404);
  });

  test("should support orphan deletion of custom resources", async () => {
    const group = "orphans.example.com";
    await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]));
    const owner = await create(thingsPath(group), thing(group, "owner"));
    await create("/api/v1/namespaces/default/configmaps", { metadata: { name: "orphan", ...ownedBy(owner) } });
    await cluster.client.delete(
      referenceOf(group),
      { name: "owner", namespace: "default" },
      { propagationPolicy: "Orphan" },
    );
    const copies = cluster.informers.informer(configMaps);
    await becomes(copies, "default/orphan", (object) => object !== undefined && !object.metadata.ownerReferences);
    await becomes(cluster.informers.informer(referenceOf(group)), "default/owner", isGone);
  });

  test("deleting a CRD deletes the dependents of its objects, and the kind can be created again", async () => {
    const group = "gone.example.com";
    const copies = cluster.informers.informer(configMaps);
    const createOwned = async (name: string) => {
      const owner = await create(thingsPath(group), thing(group, name));
      await create("/api/v1/namespaces/default/configmaps", { metadata: { name, ...ownedBy(owner) } });
      await becomes(copies, `default/${name}`, (object) => object !== undefined);
    };
    for (const _round of [1, 2]) {
      await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]));
      // The garbage collector watches the kind after it has collected one object.
      await createOwned("first");
      await cluster.api.call("DELETE", `${thingsPath(group)}/first`);
      await becomes(copies, "default/first", isGone);
      await createOwned("second");
      await deleteCrd(cluster, `things.${group}`);
      await becomes(copies, "default/second", isGone);
    }
  });
});

test("deleting a namespace deletes its custom resources after their finalizers", async () => {
  const group = "spaces.example.com";
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]));
  const path = `/apis/${group}/v1/namespaces/leaving/things`;
  await create("/api/v1/namespaces", { metadata: { name: "leaving" } });
  const object = thing(group, "held");
  await create(path, { ...object, metadata: { ...object.metadata, finalizers: ["example.com/hold"] } });
  await cluster.client.delete(namespaces, { name: "leaving" });
  const copies = cluster.informers.informer(namespaces);
  const told = "Some content in the namespace has finalizers remaining: example.com/hold in 1 resource instances";
  await becomes(
    copies,
    "leaving",
    (each) => each?.status?.conditions?.some(({ message }) => message === told) ?? false,
  );
  await cluster.client.patch(
    referenceOf(group),
    { name: "held", namespace: "leaving" },
    { metadata: { finalizers: null } },
    { type: "merge" },
  );
  await becomes(copies, "leaving", isGone);
});

test("ResourceQuota should create a ResourceQuota and capture the life of a custom resource", async () => {
  const group = "quota.example.com";
  const name = `count/things.${group}`;
  const quotas = cluster.informers.informer(resourceQuotas);
  const usedBecomes = (used: string) =>
    becomes<ResourceQuota>(quotas, "default/q", (quota) => quota?.status?.used?.[name] === used);
  await cluster.client.create(resourceQuotas, {
    metadata: { name: "q", namespace: "default" },
    spec: { hard: { [name]: "1" } },
  });
  await usedBecomes("0");
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]));
  await create(thingsPath(group), thing(group, "first"));
  await usedBecomes("1");
  expect(codeAndMessageOf(await cluster.api.call("POST", thingsPath(group), thing(group, "second")))).toEqual([
    403,
    `things.${group} "second" is forbidden: exceeded quota: q, requested: ${name}=1, used: ${name}=1, limited: ${name}=1`,
  ]);
  await cluster.api.call("DELETE", `${thingsPath(group)}/first`);
  await usedBecomes("0");
  await create(thingsPath(group), thing(group, "second"));
  await usedBecomes("1");
  await deleteCrd(cluster, `things.${group}`);
  await usedBecomes("0");
});

test("RBAC applies to custom resources and their subresources", async () => {
  const group = "roles.example.com";
  const schema = {
    ...preserveUnknownSchema,
    properties: { spec: { type: "object", properties: { replicas: { type: "integer" } } } },
  };
  const scale = { specReplicasPath: ".spec.replicas", statusReplicasPath: ".status.replicas" };
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", schema, { subresources: { scale, status: {} } })]));
  await create(thingsPath(group), thing(group, "one", { spec: { replicas: 1 } }));
  await cluster.client.create(roles, {
    metadata: { name: "scaler", namespace: "default" },
    rules: [
      { apiGroups: [group], resources: ["things"], verbs: ["get"] },
      { apiGroups: [group], resources: ["things/scale"], verbs: ["get", "patch"] },
    ],
  } as Role);
  await cluster.client.create(roleBindings, {
    metadata: { name: "scaler", namespace: "default" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "Role", name: "scaler" },
    subjects: [{ apiGroup: "rbac.authorization.k8s.io", kind: "User", name: "eve" }],
  } as RoleBinding);
  const eve = cluster.clientAs({ username: "eve", groups: ["system:authenticated"] });
  const one = { name: "one", namespace: "default" };
  const reference = referenceOf(group);
  await eve.get(reference, one);
  await eve.patch(reference, one, { spec: { replicas: 3 } }, { type: "merge", subresource: "scale" });
  expect(((await eve.get(reference, one)) as KubeObject & { spec: unknown }).spec).toEqual({ replicas: 3 });
  await expect(eve.patch(reference, one, { spec: { replicas: 5 } }, { type: "merge" })).rejects.toThrow(
    `things.${group} "one" is forbidden: User "eve" cannot patch resource "things" in API group "${group}" in the namespace "default"`,
  );
});

test.each([
  ["another version", true],
  ["no version", false],
])("a CRD that serves %s instead of its storage version is deleted with its objects", async (_name, served) => {
  const group = `unserved-${served}.example.com`;
  const name = `things.${group}`;
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]));
  await create(thingsPath(group), thing(group, "one"));
  const versions = [
    crdVersion("v1", preserveUnknownSchema, { served: false, storage: true }),
    crdVersion("v2", preserveUnknownSchema, { served, storage: false }),
  ];
  await cluster.client.patch(customResourceDefinitions, { name }, { spec: { versions } }, { type: "merge" });
  await deleteCrd(cluster, name);
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]));
  expect((await cluster.api.call("GET", thingsPath(group))).body.items).toEqual([]);
});
