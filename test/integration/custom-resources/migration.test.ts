/** StorageVersionMigrations. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import type { TestCluster } from "../controllers/cluster.ts";
import {
  preserveUnknownSchema,
  createCrd,
  thingCrd,
  startCustomCluster,
  thing,
  thingsPath,
  crdVersion,
} from "./definitions.ts";

const { storageVersionMigrations, customResourceDefinitions } = resourceReferences;
const group = "migration.example.com";

async function migrate(cluster: TestCluster, resource: string, ofGroup = group): Promise<string> {
  await cluster.client.create(storageVersionMigrations, {
    metadata: { name: resource },
    spec: { resource: { group: ofGroup, resource } },
  });
  const migrations = cluster.informers.informer(storageVersionMigrations);
  const outcome = () =>
    migrations.get(resource)?.status?.conditions?.find(({ type, status }) => type !== "Running" && status === "True");
  return (await cluster.until(outcome, migrations)).type;
}

test("a StorageVersionMigration rewrites all objects in the new storage version, so that the old one can be removed", async () => {
  await using cluster = await startCustomCluster();
  const { api, client } = cluster;
  await createCrd(
    cluster,
    thingCrd(group, [crdVersion("v1", preserveUnknownSchema), crdVersion("v2", preserveUnknownSchema)]),
  );
  for (let at = 0; at < 25; at++) await api.call("POST", thingsPath(group), thing(group, `t${at}`));
  const name = { name: `things.${group}` };
  const setVersions = (...names: string[]) => {
    const { versions } = thingCrd(
      group,
      names.map((each) => crdVersion(each, preserveUnknownSchema)),
    ).spec;
    return client.patch(customResourceDefinitions, name, { spec: { versions } }, { type: "merge" });
  };
  await setVersions("v2", "v1");
  await expect(setVersions("v2")).rejects.toThrow("storedVersions");

  expect(await migrate(cluster, "things")).toBe("Succeeded");
  const { kvs } = await api.storage.range({ key: `/registry/${group}/`, rangeEnd: `/registry/${group}0` });
  expect(kvs.map(({ value }) => new TextDecoder().decode(value).includes(`${group}/v2","kind"`))).toEqual(
    Array(25).fill(true),
  );
  expect((await setVersions("v2")).status?.storedVersions).toEqual(["v2"]);
});

test("a migration waits for the CRD of its resource, and fails for a resource that is not stored", async () => {
  await using cluster = await startCustomCluster();
  const early = migrate(cluster, "things");
  // The controller runs migrations sequentially, so it has seen the earlier one by the time this one fails.
  expect(await migrate(cluster, "tokenreviews", "authentication.k8s.io")).toBe("Failed");
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema)]));
  expect(await early).toBe("Succeeded");
});
