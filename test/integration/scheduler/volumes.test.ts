/** Tests volume scheduling for PersistentVolumeClaims. The test simulates the volume controller. */
import { expect, test } from "bun:test";
import type { Draft } from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { resourceReferences as resources } from "#api/client/index.ts";
import { addNode, newNode, newPod, startCluster, type TestCluster } from "../controllers/cluster.ts";

const bound = (cluster: TestCluster, name: string) =>
  cluster.until(() => cluster.pods.get(`default/${name}`)?.spec?.nodeName);

const claim = (name: string, storageClassName: string): Draft<PersistentVolumeClaim> => ({
  metadata: { name, namespace: "default" },
  spec: { storageClassName, accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
});

const using = (name: string, claimName: string) =>
  newPod(name, { volumes: [{ name: "data", persistentVolumeClaim: { claimName } }] });

/** Binds a claim to a volume, as the volume controller does. */
async function complete({ client }: TestCluster, name: string, volumeName: string): Promise<void> {
  const annotations = { "pv.kubernetes.io/bind-completed": "yes" };
  const patch = { metadata: { annotations }, spec: { volumeName } };
  await client.patch(resources.persistentVolumeClaims, { name, namespace: "default" }, patch, { type: "merge" });
}

test("a PVC is bound to a local volume, and its pod to the volume's node", async () => {
  await using cluster = await startCluster({ scheduler: true });
  const { client, informers } = cluster;
  for (const name of ["n1", "n2"]) await addNode(cluster, newNode(name));
  await client.create(resources.storageClasses, {
    metadata: { name: "disks" },
    provisioner: "kubernetes.io/no-provisioner",
    volumeBindingMode: "WaitForFirstConsumer",
  });
  const matchFields = [{ key: "metadata.name", operator: "In" as const, values: ["n2"] }];
  const disk: Draft<PersistentVolume> = {
    metadata: { name: "disk" },
    spec: {
      capacity: { storage: "2Gi" },
      accessModes: ["ReadWriteOnce"],
      storageClassName: "disks",
      local: { path: "/disk" },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchFields }] } },
    },
  };
  const created = await client.create(resources.persistentVolumes, disk);
  await client.update(
    resources.persistentVolumes,
    { ...created, status: { phase: "Available" } },
    { subresource: "status" },
  );
  await client.create(resources.persistentVolumeClaims, claim("data", "disks"));
  await client.create(resources.pods, using("p", "data"));
  const volumes = informers.informer(resources.persistentVolumes);
  const given = await cluster.until(() => volumes.get("disk")?.spec?.claimRef, volumes as never);
  expect(given).toMatchObject({ kind: "PersistentVolumeClaim", name: "data", namespace: "default" });
  expect(cluster.pods.get("default/p")?.spec?.nodeName).toBeUndefined();
  await complete(cluster, "data", "disk");
  expect(await bound(cluster, "p")).toBe("n2");
});

test("a volume is provisioned for the chosen node", async () => {
  await using cluster = await startCluster({ scheduler: true });
  const { client, informers } = cluster;
  await addNode(cluster, newNode("n1"));
  await client.create(resources.storageClasses, {
    metadata: { name: "late" },
    provisioner: "disk.example.test",
    volumeBindingMode: "WaitForFirstConsumer",
  });
  await client.create(resources.pods, using("early", "data"));
  await client.create(resources.persistentVolumeClaims, claim("data", "late"));
  const claims = informers.informer(resources.persistentVolumeClaims);
  const destination = await cluster.until(
    () => claims.get("default/data")?.metadata.annotations?.["volume.kubernetes.io/selected-node"],
    claims as never,
  );
  expect(destination).toBe("n1");
  await client.create(resources.persistentVolumes, {
    metadata: { name: "made" },
    spec: {
      capacity: { storage: "1Gi" },
      accessModes: ["ReadWriteOnce"],
      csi: { driver: "disk.example.test", volumeHandle: "1" },
    },
  });
  await complete(cluster, "data", "made");
  expect(await bound(cluster, "early")).toBe("n1");
});
