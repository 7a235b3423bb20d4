/** Claims and volumes against the real API server. */
import { expect, test } from "bun:test";
import type { Draft } from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { updateWithRetry, newPod, startFakeKubelet, startCluster } from "./cluster.ts";

const { persistentVolumeClaims, persistentVolumes, pods } = resourceReferences;

function newClaim(name: string, storageClassName?: string): Draft<PersistentVolumeClaim> {
  const spec = { accessModes: ["ReadWriteOnce" as const], resources: { requests: { storage: "1Gi" } } };
  return {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name, namespace: "default" },
    spec: { ...spec, ...(storageClassName === undefined ? {} : { storageClassName }) },
  };
}

function newVolume(name: string): Draft<PersistentVolume> {
  return {
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name },
    spec: { accessModes: ["ReadWriteOnce"], capacity: { storage: "1Gi" }, hostPath: { path: "/srv" } },
  };
}

test("a PVC is bound, is protected while in use, and releases its PV when deleted", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const claims = cluster.informers.informer(persistentVolumeClaims);
  const volumes = cluster.informers.informer(persistentVolumes);
  const phases = () => [claims.get("default/data")?.status?.phase, volumes.get("disk")?.status?.phase];
  const until = (...expected: (string | undefined)[]) =>
    cluster.until(() => Bun.deepEquals(phases(), expected), claims, volumes);

  await client.create(persistentVolumes, newVolume("disk"));
  await until(undefined, "Available");
  await client.create(persistentVolumeClaims, newClaim("data", ""));
  await client.create(persistentVolumeClaims, newClaim("late", ""));
  await until("Bound", "Bound");
  expect(claims.get("default/data")!.status!.capacity).toEqual({ storage: "1Gi" });

  const isUnused = () => claims.get("default/data")?.status?.conditions?.find(({ type }) => type === "Unused")?.status;
  await cluster.until(() => isUnused() === "True", claims);

  const volume = { name: "v", persistentVolumeClaim: { claimName: "data" } };
  await client.create(pods, newPod("user", { nodeName: "n1", volumes: [volume] }));
  await cluster.until(() => isUnused() === "False", claims);
  await client.delete(persistentVolumeClaims, { name: "data", namespace: "default" });
  await cluster.until(() => claims.get("default/data")?.metadata.deletionTimestamp, claims);
  expect(phases()).toEqual(["Bound", "Bound"]);
  await client.delete(pods, { name: "user", namespace: "default" }, { gracePeriodSeconds: 0 });
  await until(undefined, "Released");
  expect(claims.get("default/late")!.status!.phase).toBe("Pending");
});

test("a default-StorageClass PVC is provisioned as a directory on its pod's node", async () => {
  await using cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true });
  const { client } = cluster;
  const claims = cluster.informers.informer(persistentVolumeClaims);
  const volumes = cluster.informers.informer(persistentVolumes);
  const nodes = cluster.informers.informer(resourceReferences.nodes);
  await client.create(resourceReferences.nodes, { metadata: { name: "n1" } });
  await cluster.until(() => nodes.get("n1"), nodes);
  const created = await client.create(persistentVolumeClaims, newClaim("data"));
  expect(created.spec.storageClassName).toBe("local");
  await updateWithRetry(client, persistentVolumeClaims, created, (each) => {
    each.metadata.annotations = { ...each.metadata.annotations, "volume.kubernetes.io/selected-node": "n1" };
    return each;
  });
  await cluster.until(() => claims.get("default/data")?.status?.phase === "Bound", claims);
  const volume = volumes.get(claims.get("default/data")!.spec.volumeName!)!;
  expect(volume.spec).toMatchObject({ csi: { driver: "local.kubun.dev" }, persistentVolumeReclaimPolicy: "Delete" });
  // The disk is gone together with the node, so no kubelet has to delete the directory.
  await client.delete(resourceReferences.nodes, { name: "n1" });
  await client.delete(persistentVolumeClaims, { name: "data", namespace: "default" });
  await cluster.until(() => !volumes.get(volume.metadata.name), volumes);
});

test("an ephemeral PVC is created and deleted with its pod", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const claims = cluster.informers.informer(persistentVolumeClaims);
  const volume = { name: "scratch", ephemeral: { volumeClaimTemplate: { spec: newClaim("x").spec! } } };
  await client.create(pods, newPod("user", { volumes: [volume] }));
  const claim = await cluster.until(() => claims.get("default/user-scratch"), claims);
  expect(claim.metadata.ownerReferences![0]).toMatchObject({ kind: "Pod", name: "user" });
  await client.delete(pods, { name: "user", namespace: "default" }, { gracePeriodSeconds: 0 });
  await cluster.until(() => !claims.get("default/user-scratch"), claims);
});

test("a PVC reports the old capacity until the file system is resized", async () => {
  await using cluster = await startCluster({ controllers: true });
  const claims = cluster.informers.informer(persistentVolumeClaims);
  const annotations = { "volume.alpha.kubernetes.io/pre-resize-capacity": "512Mi" };
  await cluster.client.create(persistentVolumes, { ...newVolume("disk"), metadata: { name: "disk", annotations } });
  await cluster.client.create(persistentVolumeClaims, newClaim("data", ""));
  expect(await cluster.until(() => claims.get("default/data")?.status?.capacity, claims)).toEqual({ storage: "512Mi" });
});
