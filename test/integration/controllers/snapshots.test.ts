/** Tests VolumeSnapshots against the real API server. The test simulates a driver's snapshotter. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { type KubeObject, snapshotGroup, snapshotResources, type VolumeSnapshot } from "#api/index.ts";
import { undefinedIfNotFound, type ObjectName, type ResourceReference, resourceReferences } from "#api/client/index.ts";
import type { PersistentVolumeClaimSpec } from "#api/types/core.v1.ts";
import { driverName } from "../../support/csi-driver.ts";
import { eventually } from "../../support/eventually.ts";
import { startCluster, type TestCluster } from "./cluster.ts";

const { events, namespaces, persistentVolumeClaims: claims, persistentVolumes: volumes } = resourceReferences;
const { snapshots, contents, classes } = snapshotResources;
const merge = { type: "merge" } as const;
const status = { type: "merge", subresource: "status" } as const;
const size = { accessModes: ["ReadWriteOnce" as const], resources: { requests: { storage: "1Gi" } } };

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await startCluster({ controllers: true, controllerOptions: { volumeSnapshots: true } });
  await eventually("the class local exists", () => cluster.client.get(classes, { name: "local" }));
  await cluster.client.create(namespaces, { metadata: { name: "thief" } });
});

afterAll(() => cluster[Symbol.asyncDispose]());

const until = <T extends KubeObject>(
  resource: ResourceReference<T>,
  name: ObjectName,
  isWanted: (object: T) => unknown,
) =>
  eventually(`${name.name}: ${isWanted.toString()}`, async () => {
    const object = await cluster.client.get(resource, name);
    return Boolean(isWanted(object)) && object;
  });

const gone = (resource: ResourceReference<KubeObject>, name: ObjectName) =>
  eventually(`${name.name} is gone`, async () => !(await undefinedIfNotFound(cluster.client.get(resource, name))));

async function boundClaim(name: string, driver: string): Promise<ObjectName> {
  const metadata = { namespace: "default", name };
  const spec = {
    accessModes: size.accessModes,
    capacity: size.resources.requests,
    csi: { driver, volumeHandle: name },
  };
  await cluster.client.create(volumes, { metadata: { name }, spec });
  await cluster.client.create(claims, { metadata, spec: { ...size, storageClassName: "", volumeName: name } });
  await until(claims, metadata, (each) => each.status?.phase === "Bound");
  return metadata;
}

const snapshotOf = (metadata: ObjectName, source: VolumeSnapshot["spec"]["source"]) =>
  cluster.client.create(snapshots, { metadata, spec: { source } });

test("a VolumeSnapshot is bound to a VolumeSnapshotContent, protects its PVC until it is taken, and remains until its data is deleted", async () => {
  const { client } = cluster;
  await client.create(classes, {
    metadata: { name: "disks", annotations: { "snapshot.storage.kubernetes.io/is-default-class": "true" } },
    driver: driverName,
    deletionPolicy: "Delete",
    parameters: {
      "csi.storage.k8s.io/snapshotter-secret-name": "key",
      "csi.storage.k8s.io/snapshotter-secret-namespace": "${volumesnapshot.namespace}",
    },
  });
  const name = await boundClaim("data", driverName);
  const contentName = {
    name: `snapcontent-${(await snapshotOf(name, { persistentVolumeClaimName: "data" })).metadata.uid}`,
  };
  expect(await until(contents, contentName, () => true)).toMatchObject({
    metadata: { annotations: { "snapshot.storage.kubernetes.io/deletion-secret-namespace": "default" } },
    spec: { driver: driverName, source: { volumeHandle: "data" }, volumeSnapshotClassName: "disks" },
  });
  await client.delete(claims, name);
  await until(
    claims,
    name,
    ({ metadata }) => metadata.finalizers?.join() === "snapshot.storage.kubernetes.io/pvc-as-source-protection",
  );
  await client.patch(
    contents,
    contentName,
    { status: { readyToUse: true, restoreSize: 2 ** 30, creationTime: 1e18 } },
    status,
  );
  expect((await until(snapshots, name, (each) => each.status?.readyToUse)).status).toMatchObject({
    restoreSize: "1Gi",
    creationTime: "2001-09-09T01:46:40Z",
  });
  await gone(claims, name);

  await client.delete(snapshots, name);
  const deleted = await until(contents, contentName, ({ metadata }) => metadata.deletionTimestamp);
  expect(deleted.metadata.annotations).toHaveProperty(["snapshot.storage.kubernetes.io/volumesnapshot-being-deleted"]);
  await client.get(snapshots, name);
  await client.patch(contents, contentName, { metadata: { finalizers: null } }, merge);
  await gone(snapshots, name);
});

test("a tenant can neither use nor delete another tenant's snapshot or volume", async () => {
  const { client } = cluster;
  await boundClaim("secret", "local.kubun.dev");
  const own = { namespace: "default", name: "backup" };
  await client.create(contents, {
    metadata: { name: "backup" },
    spec: {
      driver: "local.kubun.dev",
      deletionPolicy: "Delete",
      source: { snapshotHandle: "n1/backup" },
      volumeSnapshotRef: own,
    },
  });
  await snapshotOf(own, { volumeSnapshotContentName: "backup" });
  await until(snapshots, own, (each) => each.status?.readyToUse);

  const thief = (name: string) => ({ namespace: "thief", name });
  await client.create(claims, {
    metadata: thief("named"),
    spec: { ...size, storageClassName: "", volumeName: "secret" },
  });
  await snapshotOf(thief("backup"), { volumeSnapshotContentName: "backup" });
  await snapshotOf(thief("of-named"), { persistentVolumeClaimName: "named" });
  const attempts: Record<string, PersistentVolumeClaimSpec["dataSourceRef"]> = {
    restored: { apiGroup: snapshotGroup, kind: "VolumeSnapshot", name: "backup" },
    cloned: { kind: "PersistentVolumeClaim", name: "named" },
  };
  for (const [name, dataSourceRef] of Object.entries(attempts)) {
    const annotations = { "volume.kubernetes.io/selected-node": "n1" };
    await client.create(claims, { metadata: { ...thief(name), annotations }, spec: { ...size, dataSourceRef } });
    await eventually(`${name} is refused`, async () => {
      const { items } = await client.list(events, { namespace: "thief", fieldSelector: `involvedObject.name=${name}` });
      return items.some(({ reason }) => reason === "ProvisioningFailed");
    });
  }
  for (const name of ["backup", "of-named"]) await until(snapshots, thief(name), (each) => each.status?.error);
  await client.delete(snapshots, thief("backup"));
  await gone(snapshots, thief("backup"));
  expect((await client.list(volumes)).items.filter(({ spec }) => spec?.claimRef?.namespace === "thief")).toEqual([]);
  expect((await client.get(contents, { name: "backup" })).metadata.deletionTimestamp).toBeUndefined();
});
