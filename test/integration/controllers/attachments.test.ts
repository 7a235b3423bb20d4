/** Tests the controller and scheduler behavior that CSI sidecars rely on, against the real API server. */
import { expect, test } from "bun:test";
import { volumeAttachmentName, isReason, uniqueVolumeName } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import type { PersistentVolumeSpec } from "#api/types/core.v1.ts";
import { driverName, startFakeAttacher } from "../../support/csi-driver.ts";
import { eventually } from "../../support/eventually.ts";
import { addNode, newNode, newPod, startCluster, type TestCluster } from "./cluster.ts";
import { readiness } from "./storage-objects.ts";

const {
  events,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  secrets,
  storageClasses,
  volumeAttachments,
  volumeAttributesClasses,
} = resourceReferences;
const csi = { driver: driverName, volumeHandle: "disk-1" };
const data = { namespace: "default", name: "data" };
const merge = { type: "merge" } as const;
const status = { type: "merge", subresource: "status" } as const;
const volumes = [{ name: "v", persistentVolumeClaim: { claimName: "data" } }];

async function bind(cluster: TestCluster, volume: PersistentVolumeSpec = {}) {
  const { accessModes = ["ReadWriteOnce"], volumeAttributesClassName } = volume;
  const size = { storage: "1Gi" };
  const claims = cluster.informers.informer(persistentVolumeClaims);
  await cluster.client.create(persistentVolumes, {
    metadata: { name: "pv" },
    spec: { accessModes, capacity: size, csi, ...volume },
  });
  await cluster.client.create(persistentVolumeClaims, {
    metadata: data,
    spec: {
      accessModes,
      resources: { requests: size },
      storageClassName: "",
      volumeName: "pv",
      volumeAttributesClassName,
    },
  });
  return cluster.until(
    () => claims.get("default/data")?.status?.phase === "Bound" && claims.get("default/data"),
    claims,
  );
}

function attachedNodes(cluster: TestCluster) {
  const attachments = cluster.informers.informer(volumeAttachments);
  const names = () => [...attachments.list()].map(({ spec }) => spec.nodeName).toSorted();
  return { names, become: (...wanted: string[]) => cluster.until(() => Bun.deepEquals(names(), wanted), attachments) };
}

const hasEvent = (cluster: TestCluster, text: string) =>
  eventually(text, async () =>
    (await cluster.client.list(events)).items.some(({ message }) => message?.includes(text)),
  );

test("an exclusive volume moves to another node only after the first one has unmounted it", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  using _ = { [Symbol.dispose]: startFakeAttacher(client) };
  for (const name of ["n1", "n2"]) await addNode(cluster, newNode(name));
  const attached = attachedNodes(cluster);
  await bind(cluster);
  await client.create(pods, newPod("first", { nodeName: "n1", volumes }));
  await attached.become("n1");
  await client.get(volumeAttachments, { name: await volumeAttachmentName(csi, "n1") });
  await cluster.until(() => cluster.nodes.get("n1")?.status?.volumesAttached?.[0]?.name === uniqueVolumeName(csi));
  await client.patch(nodes, { name: "n1" }, { status: { volumesInUse: [uniqueVolumeName(csi)] } }, status);

  await client.delete(pods, { namespace: "default", name: "first" }, { gracePeriodSeconds: 0 });
  await client.create(pods, newPod("second", { nodeName: "n2", volumes }));
  await hasEvent(cluster, 'Multi-Attach error for volume "pv"');
  await cluster.restartControllers();
  expect(attached.names()).toEqual(["n1"]);
  await client.patch(nodes, { name: "n1" }, { status: { volumesInUse: null } }, status);
  await attached.become("n2");
  await cluster.until(() => !cluster.nodes.get("n1")?.status?.volumesAttached?.length);
});

test("a replacement pod with a ReadWriteOnce PVC moves to another node only after the old pod is gone", async () => {
  await using cluster = await startCluster({ controllers: true, scheduler: true });
  const { client } = cluster;
  for (const name of ["n1", "n2"]) await addNode(cluster, newNode(name));
  await bind(cluster, { csi: undefined, nfs: { server: "nas", path: "/data" } });
  const createOn = (node: string, name: string) =>
    client.create(pods, newPod(name, { volumes, nodeSelector: { "kubernetes.io/hostname": node } }));
  const podNamed = (name: string) => cluster.pods.get(`default/${name}`);
  await createOn("n1", "old");
  await cluster.until(() => podNamed("old")?.spec?.nodeName);
  await client.delete(pods, { namespace: "default", name: "old" });
  await createOn("n1", "neighbour");
  await cluster.until(() => podNamed("neighbour")?.spec?.nodeName);
  await createOn("n2", "successor");
  const isRefused = () =>
    podNamed("successor")?.status?.conditions?.some(({ message }) => message?.includes("ReadWriteOnce"));
  await cluster.until(() => podNamed("successor")?.spec?.nodeName ?? isRefused());
  expect(podNamed("successor")?.spec?.nodeName).toBeUndefined();
  for (const name of ["neighbour", "old"])
    await client.delete(pods, { namespace: "default", name }, { gracePeriodSeconds: 0 });
  await cluster.until(() => podNamed("successor")?.spec?.nodeName);
});

test("a shared volume is attached to all its nodes, and detached from a dead node that is out of service", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const attached = attachedNodes(cluster);
  await bind(cluster, { accessModes: ["ReadWriteMany"] });
  for (const nodeName of ["n1", "n2"]) {
    await addNode(cluster, newNode(nodeName));
    await client.patch(nodes, { name: nodeName }, { status: { volumesInUse: [uniqueVolumeName(csi)] } }, status);
    await client.create(pods, newPod(nodeName, { nodeName, volumes }));
  }
  await attached.become("n1", "n2");
  await client.delete(pods, { namespace: "default", name: "n1" }, { gracePeriodSeconds: 0 });
  await client.patch(nodes, { name: "n1" }, readiness(false), status);
  const taints = [{ key: "node.kubernetes.io/out-of-service", effect: "NoExecute" }];
  await client.patch(nodes, { name: "n1" }, { spec: { taints } }, { type: "merge" });
  await attached.become("n2");
});

test("a node can read its pods' PVs and their Secrets, but not a PV that a PVC references without being bound", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const key = (name: string) => ({ namespace: "kube-system", name });
  for (const name of ["stage", "attach"]) await client.create(secrets, { metadata: key(name) });
  const claim = await bind(cluster, {
    csi: { ...csi, nodeStageSecretRef: key("stage"), controllerPublishSecretRef: key("attach") },
  });
  await client.create(persistentVolumeClaims, { metadata: { ...data, name: "stolen" }, spec: claim.spec });
  await client.create(pods, newPod("user", { nodeName: "n1", volumes }));
  await client.create(
    pods,
    newPod("thief", { nodeName: "n2", volumes: [{ name: "v", persistentVolumeClaim: { claimName: "stolen" } }] }),
  );
  await cluster.until(() => cluster.pods.get("default/thief"));
  const [n1, n2] = ["n1", "n2"].map((name) =>
    cluster.clientAs({ username: `system:node:${name}`, groups: ["system:nodes"] }),
  );
  const isAllowed = (request: Promise<unknown>) =>
    request.then(
      () => true,
      (error: unknown) => (isReason(error, "Forbidden") ? false : Promise.reject(error)),
    );
  const permissions = async (node: typeof client) => [
    await isAllowed(node.get(persistentVolumes, { name: "pv" })),
    await isAllowed(node.get(secrets, key("stage"))),
    await isAllowed(node.get(secrets, key("attach"))),
    await isAllowed(node.patch(persistentVolumeClaims, data, { status: { capacity: { storage: "2Gi" } } }, status)),
    await isAllowed(node.patch(persistentVolumeClaims, data, { status: { phase: "Lost" } }, status)),
  ];
  expect(await permissions(n1!)).toEqual([true, true, false, true, false]);
  expect(await permissions(n2!)).toEqual([false, false, false, false, false]);
  await attachedNodes(cluster).become("n1");
});

test("a PVC's capacity changes only after node expansion, and its VolumeAttributesClass is kept while in use", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const classes = cluster.informers.informer(volumeAttributesClasses);
  await client.create(volumeAttributesClasses, { metadata: { name: "fast" }, driverName, parameters: { iops: "9" } });
  expect((await bind(cluster, { volumeAttributesClassName: "fast" })).status!.currentVolumeAttributesClassName).toBe(
    "fast",
  );
  await client.delete(volumeAttributesClasses, { name: "fast" });
  await client.patch(
    persistentVolumes,
    { name: "pv" },
    { spec: { capacity: { storage: "2Gi" }, accessModes: ["ReadWriteOnce", "ReadOnlyMany"] } },
    merge,
  );
  const seen = await eventually("the binder has seen the volume", async () => {
    const claim = await client.get(persistentVolumeClaims, data);
    return claim.status!.accessModes!.length === 2 && claim;
  });
  expect(seen.status!.capacity).toEqual({ storage: "1Gi" });
  await client.get(volumeAttributesClasses, { name: "fast" });
  await client.delete(persistentVolumes, { name: "pv" });
  await client.delete(persistentVolumeClaims, data);
  await cluster.until(() => classes.hasSynced && !classes.get("fast"), classes);
});

test("a pod is rescheduled when the provisioner rejects its node, or puts the volume elsewhere", async () => {
  await using cluster = await startCluster({ controllers: true, scheduler: true });
  const { client } = cluster;
  const claims = cluster.informers.informer(persistentVolumeClaims);
  for (const name of ["n1", "n2"]) await addNode(cluster, newNode(name, {}, { "kubernetes.io/hostname": name }));
  await client.create(storageClasses, {
    metadata: { name: "late" },
    provisioner: driverName,
    volumeBindingMode: "WaitForFirstConsumer",
  });
  const shared = { accessModes: ["ReadWriteOnce" as const], storageClassName: "late" };
  const claim = await client.create(persistentVolumeClaims, {
    metadata: data,
    spec: { ...shared, resources: { requests: { storage: "1Gi" } } },
  });
  await client.create(pods, newPod("user", { volumes }));
  const annotation = "volume.kubernetes.io/selected-node";
  const selected = () =>
    eventually(
      "a node is selected",
      async () => (await client.get(persistentVolumeClaims, data)).metadata.annotations?.[annotation],
    );
  await selected();
  await client.patch(persistentVolumeClaims, data, { metadata: { annotations: { [annotation]: null } } }, merge);
  const other = (await selected()) === "n1" ? "n2" : "n1";
  const nodeSelectorTerms = [
    { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "In" as const, values: [other] }] },
  ];
  await client.create(persistentVolumes, {
    metadata: { name: "pv" },
    spec: {
      ...shared,
      csi,
      capacity: { storage: "1Gi" },
      claimRef: { ...data, uid: claim.metadata.uid },
      nodeAffinity: { required: { nodeSelectorTerms } },
    },
  });
  expect(await cluster.until(() => cluster.pods.get("default/user")?.spec?.nodeName, cluster.pods, claims)).toBe(other);
});

test("a pod waits for a node with its CSI driver if the CSIDriver requires it", async () => {
  await using cluster = await startCluster({ controllers: true, scheduler: true });
  const { client } = cluster;
  await client.create(resourceReferences.csiDrivers, {
    metadata: { name: driverName },
    spec: { preventPodSchedulingIfMissing: true },
  });
  for (const name of ["n1", "n2"]) await addNode(cluster, newNode(name));
  await bind(cluster);
  await client.create(pods, newPod("user", { volumes }));
  await hasEvent(cluster, "CSI driver is not installed on the node");
  await client.create(resourceReferences.csiNodes, {
    metadata: { name: "n2" },
    spec: { drivers: [{ name: driverName, nodeID: "2" }] },
  });
  expect(await cluster.until(() => cluster.pods.get("default/user")?.spec?.nodeName)).toBe("n2");
});
