/** Tests CSI and NFS volumes with the kubelet on a simulated host. The test simulates the controllers. */
import { expect, test } from "bun:test";
import { volumeNodeAffinityFor, volumeAttachmentName, detachingAnnotation } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { RpcError } from "#lib/grpc/index.ts";
import { nodeCapabilities } from "#node/kubelet/storage/csi/node-api.ts";
import { driverName, entriesToRecord } from "../../support/csi-driver.ts";
import {
  claimName,
  csiVolumeSource,
  csiRegistrationSocket,
  startCsiKubelet,
  statusPatchOptions,
  podSpecWithClaim,
} from "./csi-harness.ts";
import { nodeName, startKubelet } from "./harness.ts";
import { readContainerConfig, containerStatusByName } from "./pods.ts";
import { diagnosesText } from "../../support/problems.ts";

const { csiDrivers, csiNodes, nodes, persistentVolumeClaims, persistentVolumes, pods, secrets, volumeAttachments } =
  resourceReferences;

test("the host directories that CSI drivers mount exist before any volume is used", async () => {
  await using t = await startKubelet({ driverDirectory: "/drivers" });
  expect([...t.host.directories]).toEqual(
    expect.arrayContaining(["pods", "plugins", "plugins_registry"].map((name) => `/drivers/${name}`)),
  );
});

test("a driver appears in the CSINode and on the Node while it is registered", async () => {
  await using s = await startCsiKubelet();
  const { t, client, driver } = s;
  const listed = async () => (await client.get(csiNodes, { name: nodeName })).spec.drivers ?? [];
  expect(await listed()).toEqual([
    { name: driverName, nodeID: "machine-7", topologyKeys: ["example.com/zone"], allocatable: { count: 16 } },
  ]);
  expect((await client.get(nodes, { name: nodeName })).metadata).toMatchObject({
    labels: { "example.com/zone": "north" },
    annotations: { "csi.volume.kubernetes.io/nodeid": `{"${driverName}":"machine-7"}` },
  });
  t.host.putSocket(csiRegistrationSocket, undefined);
  await s.pass(async () => (await listed()).length === 0);
  driver.zone = "south";
  t.host.putSocket(csiRegistrationSocket, "2");
  await t.eventually(() => driver.registrations.length > 1);
  expect(driver.registrations[1]).toContain("detected topology value collision");
});

test("a volume is marked in use, attached, staged once, published per pod, and torn down in reverse", async () => {
  await using s = await startCsiKubelet({ podInfoOnMount: true });
  const { t, client, driver } = s;
  await client.create(secrets, { metadata: { namespace: "default", name: "key" }, stringData: { password: "sésame" } });
  await s.bind({
    csi: { ...csiVolumeSource, nodeStageSecretRef: { namespace: "default", name: "key" } },
    mountOptions: ["noatime"],
  });
  const first = await t.createPod("first", podSpecWithClaim);
  await t.createPod("second", podSpecWithClaim);
  await s.pass(async () => (await s.inUse()).length > 0);
  expect([await s.inUse(), driver.order]).toEqual([[`kubernetes.io/csi/${driverName}^disk-1`], []]);

  const name = await volumeAttachmentName(csiVolumeSource, nodeName);
  await client.create(volumeAttachments, {
    metadata: { name },
    spec: { attacher: driverName, nodeName, source: { persistentVolumeName: "pv" } },
  });
  await client.patch(
    volumeAttachments,
    { name },
    { status: { attached: true, attachmentMetadata: { lun: "3" } } },
    statusPatchOptions,
  );
  for (const each of ["first", "second"]) await t.untilPhase(each, "Running");
  const [stage] = driver.requests("stage");
  expect(stage!.capability).toMatchObject({
    mount: { fsType: "ext4", mountFlags: ["noatime"] },
    accessMode: { mode: 1 },
  });
  expect([entriesToRecord(stage!.secrets), entriesToRecord(stage!.publishContext)]).toEqual([
    { password: "sésame" },
    { lun: "3" },
  ]);
  const target = `/var/lib/kubelet/pods/${first.metadata.uid}/volumes/kubernetes.io~csi/pv/mount`;
  const publish = driver.requests("publish").find(({ targetPath }) => targetPath === target)!;
  expect(entriesToRecord(publish.volumeContext)).toMatchObject({ "csi.storage.k8s.io/pod.name": "first" });

  await s.remove("first");
  expect(await s.inUse()).toHaveLength(1);
  await s.remove("second");
  expect(driver.order).toEqual(["stage", "publish", "publish", "unpublish", "unpublish", "unstage"]);
  await s.pass(async () => (await s.inUse()).length === 0);
});

test("a volume is not mounted while the controller is about to detach it", async () => {
  await using s = await startCsiKubelet({ attachRequired: true });
  await s.bind();
  const name = await volumeAttachmentName(csiVolumeSource, nodeName);
  await s.client.create(volumeAttachments, {
    metadata: { name, annotations: { [detachingAnnotation]: "true" } },
    spec: { attacher: driverName, nodeName, source: { persistentVolumeName: "pv" } },
  });
  await s.client.patch(volumeAttachments, { name }, { status: { attached: true } }, statusPatchOptions);
  await s.t.createPod("user", podSpecWithClaim);
  await s.pass(async () => (await s.inUse()).length > 0);
  const polls = new Set<Request>();
  s.t.isLost = (request) => {
    if (request.url.includes(name)) polls.add(request);
    return false;
  };
  await s.pass(async () => polls.size > 2 || s.driver.order.length > 0);
  expect(s.driver.order).toEqual([]);
  await s.client.patch(volumeAttachments, { name }, { metadata: { annotations: null } }, { type: "merge" });
  await s.t.untilPhase("user", "Running");
});

test("a pod stops waiting for its attachment when the CSIDriver no longer sets attachRequired", async () => {
  await using s = await startCsiKubelet({ attachRequired: true });
  await s.bind();
  await s.t.createPod("user", podSpecWithClaim);
  await s.pass(async () => (await s.inUse()).length > 0);
  await s.client.delete(csiDrivers, { name: driverName });
  await s.client.create(csiDrivers, { metadata: { name: driverName }, spec: { attachRequired: false } });
  await s.t.untilPhase("user", "Running");
  expect(await s.hasEvent("user", "FailedMount")).toBe(false);
  await s.pass(async () => (await s.inUse()).length === 0);
});

test("a pod fails at the node's attach limit if its driver reports mutable limits", async () => {
  await using s = await startCsiKubelet({ nodeAllocatableUpdatePeriodSeconds: 600 });
  await s.bind();
  const name = await volumeAttachmentName(csiVolumeSource, nodeName);
  const spec = { attacher: driverName, nodeName, source: { persistentVolumeName: "pv" } };
  await s.client.create(volumeAttachments, { metadata: { name }, spec });
  const attachError = { errorCode: 8, message: "no free slot" };
  await s.client.patch(volumeAttachments, { name }, { status: { attached: false, attachError } }, statusPatchOptions);
  await s.t.createPod("user", podSpecWithClaim);
  expect((await s.t.untilPhase("user", "Failed")).status!.reason).toBe("VolumeAttachmentLimitExceeded");
  await s.pass(async () => (await s.inUse()).length === 0);
});

test("a pod is not removed until its driver has unmounted, even across a restart of the kubelet", async () => {
  await using s = await startCsiKubelet();
  const { t, client, driver } = s;
  await s.bind();
  await t.createPod("user", podSpecWithClaim);
  await t.untilPhase("user", "Running");
  t.host.putSocket(csiRegistrationSocket, undefined);
  await client.delete(pods, { namespace: "default", name: "user" }, { gracePeriodSeconds: 1 });
  await s.pass(() => s.hasEvent("user", "not found in the list of registered CSI drivers"));
  await t.restart();
  await t.world.advance(10_000);
  expect(await t.pod("user")).toBeDefined();
  t.host.putSocket(csiRegistrationSocket, "2");
  await t.until("user", (pod) => pod === undefined);
  expect([driver.published.size, driver.staged.size]).toEqual([0, 0]);
});

test("the volumes of a pod that was deleted while the kubelet was down are unmounted", async () => {
  await using s = await startCsiKubelet();
  const { t, client, driver } = s;
  await s.bind();
  await t.createPod("user", podSpecWithClaim);
  await t.untilPhase("user", "Running");
  await t.kubelet.stop();
  await client.delete(pods, { namespace: "default", name: "user" }, { gracePeriodSeconds: 0 });
  await t.restart();
  await s.pass(async () => (await t.host.list("/var/lib/kubelet/pods")).length === 0);
  expect(driver.order).toEqual(["stage", "publish", "unpublish", "unstage"]);
});

test.each([
  ["InvalidArgument", []],
  ["DeadlineExceeded", ["unstage"]],
] as const)("after NodeStageVolume fails with %s, the cleanup calls are %p", async (code, undone) => {
  await using s = await startCsiKubelet();
  s.driver.onCall.stage = () => Promise.reject(new RpcError(code, "no luck"));
  await s.bind();
  await s.t.createPod("user", podSpecWithClaim);
  await s.pass(() => s.hasEvent("user", `rpc error: code = ${code} desc = no luck`));
  await s.remove("user");
  expect(s.driver.order.filter((each) => each !== "stage")).toEqual([...undone]);
});

test("a failed NodeUnstageVolume blocks no pod, is reported as a problem, and is retried even after a restart", async () => {
  await using s = await startCsiKubelet();
  const { t, driver } = s;
  driver.onCall.unstage = () => Promise.reject(new RpcError("Internal", "the device is busy"));
  await s.bind();
  for (const name of ["first", "second"]) {
    await t.createPod(name, podSpecWithClaim);
    await t.untilPhase(name, "Running");
    expect(t.kubelet.problems()).toEqual([]);
    await s.remove(name);
    await s.pass(() => diagnosesText(t.kubelet.problems()).includes("the device is busy"));
  }
  expect(driver.requests("stage")).toHaveLength(2);

  await t.restart();
  expect(driver.staged.size).toBe(1);
  delete driver.onCall.unstage;
  await s.pass(() => driver.staged.size === 0 && t.kubelet.problems().length === 0);
});

test("an inline volume gets tokens and its Secret, and is republished periodically", async () => {
  const tokenRequests = [{ audience: "vault" }];
  await using s = await startCsiKubelet({
    volumeLifecycleModes: ["Ephemeral"],
    tokenRequests,
    requiresRepublish: true,
  });
  const { t, client, driver } = s;
  await client.create(secrets, { metadata: { namespace: "default", name: "key" }, stringData: { a: "b" } });
  const inline = {
    driver: driverName,
    readOnly: true,
    volumeAttributes: { path: "x" },
    nodePublishSecretRef: { name: "key" },
  };
  await t.createPod("user", { ...podSpecWithClaim, volumes: [{ name: "v", csi: inline }] });
  await t.untilPhase("user", "Running");
  await s.pass(() => driver.requests("publish").length === 2);
  const publish = driver.requests("publish")[1]!;
  expect(publish).toMatchObject({ readOnly: true, stagingPath: "", secrets: [{ key: "a", value: "b" }] });
  const tokens = JSON.parse(entriesToRecord(publish.volumeContext)["csi.storage.k8s.io/serviceAccount.tokens"]!);
  expect(tokens.vault.token).toBeString();
});

test.each([driverName, "local.kubun.dev"])("a pod cannot use an inline volume of %s", async (driver) => {
  await using s = await startCsiKubelet();
  await s.t.createPod("thief", {
    ...podSpecWithClaim,
    volumes: [{ name: "v", csi: { driver, volumeAttributes: { volumeHandle: "disk-1" } } }],
  });
  await s.pass(() => s.hasEvent("thief", "FailedMount"));
  expect(s.driver.order).toEqual([]);
});

test("a PV is not mounted for a PVC that references it without being bound", async () => {
  await using s = await startCsiKubelet();
  await s.bind({ csi: csiVolumeSource, claimRef: { namespace: "other", name: "data", uid: "of-another-tenant" } });
  await s.t.createPod("thief", podSpecWithClaim);
  await s.pass(() => s.hasEvent("thief", "was not found"));
  expect(s.driver.order).toEqual([]);
});

test.each([
  { policy: "ReadWriteOnceWithFSType", fsType: "ext4", isChanged: true },
  { policy: "ReadWriteOnceWithFSType", fsType: "", isChanged: false },
  { policy: "File", fsType: "", isChanged: true },
  { policy: "None", fsType: "ext4", isChanged: false },
  { policy: "File", fsType: "ext4", isChanged: false, mountGroup: "2000" },
])("fsGroup is applied according to the driver's settings: %j", async ({ policy, fsType, isChanged, mountGroup }) => {
  await using s = await startCsiKubelet({ attachRequired: false, fsGroupPolicy: policy });
  if (mountGroup) s.driver.capabilities = [nodeCapabilities.mountGroup];
  const groups: number[] = [];
  s.t.host.setGroup = async (_path, gid) => void groups.push(gid);
  await s.bind({ csi: { ...csiVolumeSource, fsType } });
  await s.t.createPod("user", { ...podSpecWithClaim, securityContext: { fsGroup: 2000 } });
  await s.t.untilPhase("user", "Running");
  expect(groups).toEqual(isChanged ? [2000] : []);
  expect(s.driver.requests("publish")[0]!.capability!.mount!.volumeMountGroup).toBe(mountGroup ?? "");
});

test.each([
  { source: { csi: csiVolumeSource }, expected: [2000, 3000] },
  {
    source: { csi: undefined, local: { path: "/disk" }, nodeAffinity: volumeNodeAffinityFor(nodeName) },
    expected: [2000],
  },
])("fsGroup is applied once per pod, and never to a local volume in use: $expected", async ({ source, expected }) => {
  await using s = await startCsiKubelet({ attachRequired: false, fsGroupPolicy: "File" });
  const groups: number[] = [];
  s.t.host.setGroup = async (_path, gid) => void groups.push(gid);
  await s.t.host.makeDirectory("/disk", 0o755);
  await s.bind(source);
  await s.t.createPod("first", { ...podSpecWithClaim, securityContext: { fsGroup: 2000 } });
  await s.t.untilPhase("first", "Running");
  await s.t.restart();
  await s.t.createPod("second", { ...podSpecWithClaim, securityContext: { fsGroup: 3000 } });
  await s.t.untilPhase("second", "Running");
  expect(groups).toEqual([...expected]);
});

test("fsGroup is applied again after a reboot", async () => {
  await using s = await startCsiKubelet({ attachRequired: false, fsGroupPolicy: "File" });
  const groups: number[] = [];
  s.t.host.setGroup = async (_path, gid) => void groups.push(gid);
  await s.bind();
  await s.t.createPod("user", { ...podSpecWithClaim, securityContext: { fsGroup: 2000 } });
  await s.t.untilPhase("user", "Running");
  await s.t.kubelet.stop();
  s.t.runtime.killSandbox((await s.t.runtime.listSandboxes())[0]!.id);
  await s.t.restart();
  await s.t.until("user", (pod) => containerStatusByName(pod, "app")?.restartCount === 1);
  expect(groups).toEqual([2000, 2000]);
});

test("a local volume passes its GID annotation and ro mount option to the container", async () => {
  await using s = await startCsiKubelet();
  await s.bind({
    csi: undefined,
    local: { path: "/disk" },
    mountOptions: ["ro"],
    nodeAffinity: volumeNodeAffinityFor(nodeName),
  });
  const volume = (await s.client.list(resourceReferences.persistentVolumes)).items[0]!;
  volume.metadata.annotations = { "pv.beta.kubernetes.io/gid": "1234" };
  await s.client.update(resourceReferences.persistentVolumes, volume);
  await s.t.createPod("user", podSpecWithClaim);
  await s.t.untilPhase("user", "Running");
  const { security, mounts } = await readContainerConfig(s.t);
  expect([security.supplementalGroups, mounts[0]!.readOnly]).toEqual([[1234], true]);
});

test("a local volume of another node is not mounted", async () => {
  await using s = await startCsiKubelet();
  await s.bind({ csi: undefined, local: { path: "/disk" }, nodeAffinity: volumeNodeAffinityFor("other") });
  await s.t.createPod("user", podSpecWithClaim);
  await s.t.eventually(async () => (await s.t.events("user")).length > 0);
  expect(await s.t.events("user")).toEqual([expect.stringMatching(/^FailedMount.*node affinity/)]);
});

test("a mounted volume is expanded when its PVC requests it, and a rejection is recorded in the PVC", async () => {
  await using s = await startCsiKubelet();
  const { t, client, driver } = s;
  await s.bind();
  await t.createPod("user", podSpecWithClaim);
  await t.untilPhase("user", "Running");
  const claim = async () => (await client.get(persistentVolumeClaims, claimName)).status!;
  const resize = async (storage: string) => {
    await client.patch(persistentVolumes, { name: "pv" }, { spec: { capacity: { storage } } }, { type: "merge" });
    const conditions = [{ type: "FileSystemResizePending", status: "True" }];
    await client.patch(
      persistentVolumeClaims,
      claimName,
      { status: { conditions, allocatedResourceStatuses: { storage: "NodeResizePending" } } },
      statusPatchOptions,
    );
  };
  await resize("2Gi");
  await s.pass(async () => (await claim()).capacity!["storage"] === "2Gi");
  expect(await claim()).toEqual({ phase: "Bound", capacity: { storage: "2Gi" } });
  expect(driver.requests("expand")).toMatchObject([{ capacityRange: { requiredBytes: 2 * 2 ** 30 } }]);

  driver.onCall.expand = () => Promise.reject(new RpcError("OutOfRange", "too large"));
  await resize("9Gi");
  await s.pass(async () => (await claim()).allocatedResourceStatuses?.["storage"] === "NodeResizeInfeasible");
  await t.world.advance(60_000);
  expect(driver.requests("expand")).toHaveLength(2);
  expect((await claim()).conditions!.at(-1)).toMatchObject({
    type: "NodeResizeError",
    message: expect.stringContaining("too large"),
  });
});

test("a volume is expanded for a legacy resizer that only sets a PVC condition", async () => {
  await using s = await startCsiKubelet();
  const { t, client, driver } = s;
  await s.bind();
  await t.createPod("user", podSpecWithClaim);
  await t.untilPhase("user", "Running");
  const claim = async () => (await client.get(persistentVolumeClaims, claimName)).status!;
  const capacity = { storage: "2Gi" };
  const conditions = [{ type: "FileSystemResizePending", status: "True" }];
  driver.onCall.expand = () => Promise.reject(new RpcError("NotFound", "no device"));
  await client.patch(persistentVolumes, { name: "pv" }, { spec: { capacity } }, { type: "merge" });
  await client.patch(persistentVolumeClaims, claimName, { status: { conditions } }, statusPatchOptions);
  await s.pass(() => s.hasEvent("user", "no device"));
  delete driver.onCall.expand;
  await s.pass(async () => (await claim()).capacity!["storage"] === "2Gi");
  expect(await claim()).toEqual({ phase: "Bound", capacity });
});

test("a failing expansion is abandoned when the PVC request is reduced", async () => {
  await using s = await startCsiKubelet();
  const { t, client, driver } = s;
  await s.bind();
  await t.createPod("user", podSpecWithClaim);
  await t.untilPhase("user", "Running");
  const request = (storage: string) =>
    client.patch(
      persistentVolumeClaims,
      claimName,
      { spec: { resources: { requests: { storage } } } },
      { type: "merge" },
    );
  const state = async () =>
    (await client.get(persistentVolumeClaims, claimName)).status!.allocatedResourceStatuses?.["storage"];
  driver.onCall.expand = () => Promise.reject(new RpcError("PermissionDenied", "too large"));
  await request("9Gi");
  const pending = {
    allocatedResources: { storage: "9Gi" },
    allocatedResourceStatuses: { storage: "NodeResizePending" },
  };
  await client.patch(persistentVolumeClaims, claimName, { status: pending }, statusPatchOptions);
  await s.pass(() => driver.requests("expand").length > 1);
  expect(await state()).toBe("NodeResizeInProgress");
  await request("5Gi");
  await s.pass(async () => (await state()) === "NodeResizeInfeasible");
});

test("a ReadWriteOncePod volume is mounted for one pod at a time, even across a restart of the kubelet", async () => {
  await using s = await startCsiKubelet();
  const { t } = s;
  await s.bind({ csi: csiVolumeSource, accessModes: ["ReadWriteOncePod"] });
  await t.createPod("old", podSpecWithClaim);
  await t.untilPhase("old", "Running");
  await t.createPod("new", podSpecWithClaim);
  await s.pass(() => s.hasEvent("new", "already in use by another pod"));
  await t.restart();
  await t.world.advance(120_000);
  expect([(await t.pod("new"))?.status?.phase, await s.hasEvent("old", "already in use")]).toEqual(["Pending", false]);
  await s.remove("old");
  await t.untilPhase("new", "Running");
});

test("a block volume cannot be mounted", async () => {
  await using s = await startCsiKubelet();
  await s.bind({ csi: csiVolumeSource, volumeMode: "Block" });
  await s.t.createPod("user", podSpecWithClaim);
  await s.pass(() => s.hasEvent("user", "has volumeMode Block, but is specified in volumeMounts"));
});

test("an NFS volume is mounted with its options, and a server that hangs blocks only its own pods", async () => {
  await using s = await startCsiKubelet();
  const { t } = s;
  const { mountNfs } = t.host.storage;
  t.host.storage.mountNfs = (share, target, signal) =>
    share.server === "silent"
      ? new Promise((_, reject) => signal.addEventListener("abort", () => reject(new Error("aborted"))))
      : mountNfs(share, target, signal);
  await t.createPod("waiting", { ...podSpecWithClaim, volumes: [{ name: "v", nfs: { server: "silent", path: "/" } }] });
  await s.bind({ nfs: { server: "files", path: "/export", readOnly: true }, mountOptions: ["hard"] });
  await t.createPod("user", podSpecWithClaim);
  await t.untilPhase("user", "Running");
  expect([...t.host.mounts.values()]).toEqual([{ server: "files", path: "/export", options: ["hard", "ro"] }]);
  for (const name of ["waiting", "user"]) await s.remove(name);
  expect(t.host.mounts.size).toBe(0);
});

test("a local volume's block device is mounted per pod, for one pod at a time", async () => {
  await using s = await startCsiKubelet();
  const { t } = s;
  const { mountDisk } = t.host.storage;
  const formatted = Promise.withResolvers<void>();
  let calls = 0;
  t.host.storage.mountDisk = (...of) => {
    calls++;
    return formatted.promise.then(() => mountDisk(...of));
  };
  const here = { key: "kubernetes.io/hostname", operator: "In" as const, values: [nodeName] };
  const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions: [here] }] } };
  await s.bind({ local: { path: "/dev/sdb", fsType: "xfs" }, mountOptions: ["noatime"], nodeAffinity });
  for (const name of ["one", "two"]) await t.createPod(name, podSpecWithClaim);
  await s.pass(() => [...t.host.directories].filter((path) => path.endsWith("~local-volume/v")).length === 2);
  expect(calls).toBe(1);
  formatted.resolve();
  for (const name of ["one", "two"]) await t.untilPhase(name, "Running");
  const disk = { device: "/dev/sdb", fsType: "xfs", options: ["noatime"], mayFormat: true };
  expect([...t.host.mounts.values()]).toEqual([disk, disk]);
  for (const name of ["one", "two"]) await s.remove(name);
  expect(t.host.mounts.size).toBe(0);
});

test("a local directory is rejected until its host mount has the restrictions in mountOptions", async () => {
  await using s = await startCsiKubelet();
  const { t } = s;
  await t.host.makeDirectory("/data", 0o755);
  t.host.storage.mountOptionsOf = async () => ["rw", "nodev"];
  const mountOptions = ["noatime", "nodev,noexec,ro"];
  await s.bind({ local: { path: "/data" }, mountOptions, nodeAffinity: volumeNodeAffinityFor(nodeName) });
  await t.createPod("user", podSpecWithClaim);
  await s.pass(async () => (await t.events("user")).join().includes("/data is not mounted with noexec;"));
  expect(await t.runtime.listContainers()).toEqual([]);
  t.host.storage.mountOptionsOf = async () => ["rw", "nodev", "noexec"];
  await t.untilPhase("user", "Running");
  const { mounts } = t.runtime.configOf((await t.runtime.listContainers())[0]!.id);
  expect(mounts).toContainEqual(expect.objectContaining({ hostPath: "/data", readOnly: true }));
});

test("a terminating PVC without its protection finalizer is not mounted", async () => {
  await using s = await startCsiKubelet();
  const { t, client } = s;
  await s.bind({ nfs: { server: "files", path: "/export" } });
  const patch = { metadata: { finalizers: ["example.com/other"] } };
  await client.patch(persistentVolumeClaims, claimName, patch, { type: "merge" });
  await client.delete(persistentVolumeClaims, claimName);
  await t.createPod("user", podSpecWithClaim);
  await s.pass(async () => (await t.events("user")).join().includes("is being deleted"));
  expect(t.host.mounts.size).toBe(0);
});
