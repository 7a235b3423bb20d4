import { beforeEach, describe, expect, test } from "bun:test";
import { createClient, resourceReferences } from "#api/client/index.ts";
import {
  type KubeObject,
  localVolumeAnnotations,
  localVolumeInventories,
  localVolumeNodeOf,
  volumeNodeAffinityFor,
  volumeHolderOf,
} from "#api/index.ts";
import { restoredByAnnotation } from "#api/kubun/index.ts";
import type { RuleContext } from "#api/problems/index.ts";
import { bufferIo } from "#cli/terminal/test-io.ts";
import type { ChooseNodeForVolumes } from "#control/controllers/controller.ts";
import {
  backupRules,
  backups,
  type HostPathRestoreJob,
  newBackupRule,
  type Restore,
  restores,
} from "#features/backup/api/index.ts";
import { planClaimRestore } from "#features/backup/cli/restore/claim.ts";
import type { BackupEngine } from "#features/backup/controllers/index.ts";
import { restoreController } from "#features/backup/controllers/restore/controller.ts";
import { localVolumeProblems, rewindProblems } from "#features/volumes/problems/index.ts";
import { until } from "#test/support/eventually.ts";
import { asCreated } from "#test/support/live-objects.ts";
import { admin } from "../apiserver/harness.ts";
import { newDeployment } from "../controllers/cluster.ts";
import { SharedApiServer, ControllerStepper } from "../controllers/stepper.ts";
import {
  claimOf,
  apiErrorResponse,
  thirdPartyCsiSource,
  localVolumeLocation,
  nodeOf,
  podOf,
  readiness,
  terminating,
  volumeOf,
} from "../controllers/storage-objects.ts";
import { addBackup, bucket, createEngine, hourMs, hoursAgo, savedVolume } from "./stored-backups.ts";

const {
  configMaps,
  deployments,
  namespaces,
  nodes,
  persistentVolumeClaims: claims,
  persistentVolumes: volumes,
  pods,
  storageClasses,
} = resourceReferences;
const api = new SharedApiServer();

beforeEach(async () => {
  for (const name of ["m1", "m2", "leader"]) await api.add(nodes, nodeOf(name));
  await addBackup(api, "b", { status: { volumes: [savedVolume("other"), savedVolume("data")] } });
});

const setSaved = (...saved: object[]) => api.patch(backups, "b", { status: { volumes: saved } });
const setReady = (name: string, isReady: boolean) => api.patch(nodes, name, readiness(isReady));

/** Creates the Restore `r` from the backup `b`. The scheduler chooses m2 by default, and rejects the node `full`. */
async function start(spec: Partial<Restore["spec"]>, changes: Partial<BackupEngine> = {}) {
  const { engine, store } = await createEngine(api);
  store(`${bucket} m1`, { id: "data" }, { id: "m1:/srv" });
  const uid = (await api.add(restores, { metadata: { name: "r" }, spec: { backupName: "b", ...spec } })).metadata.uid;
  const choices: Parameters<ChooseNodeForVolumes>[0][] = [];
  const chooseNodeForVolumes: ChooseNodeForVolumes = async (choice) => {
    choices.push(choice);
    return choice.targetNodeName === "full" ? { reason: "no space" } : { nodeName: choice.targetNodeName ?? "m2" };
  };
  const controller = new ControllerStepper(api, restoreController, {
    backups: { ...engine, ...changes },
    chooseNodeForVolumes,
  });
  const kubelet = {
    jobs: [] as object[],
    answer: (job: HostPathRestoreJob): object => ({ result: "directory" in job || {} }),
  };
  /** The response for each request that should fail. */
  const faults = new Map<string, Response>();
  controller.intercept = async (line, request) => {
    if (!line.includes("/proxy/")) return faults.get(line);
    if (request.method === "DELETE") return new Response();
    const job = (await request.json()) as HostPathRestoreJob;
    kubelet.jobs.push(job);
    return new Response(`${JSON.stringify(kubelet.answer(job))}\n`);
  };
  /** Reconciles `count` times, and returns the status without `lastTransitionTime`. */
  const step = async (count = 1) => {
    for (let index = 0; index < count; index++) await controller.reconcile("r");
    const { lastTransitionTime: _, ...status } = (await api.get(restores, "r")).status!;
    return status;
  };
  return { controller, step, kubelet, faults, choices, store, uid, unique: uid.slice(0, 8) };
}

const ofData = { volumes: [{ source: "data", volumeName: "data" }] };
const dataLocation = async () => localVolumeLocation(await api.get(volumes, "data"));

describe("a restore", () => {
  test.each([
    ["there is no backup typo", { ...ofData, backupName: "typo" }],
    ["there is no backup discarded", { ...ofData, backupName: "discarded" }],
    ["the backup does not contain the volume data", { ...ofData, backupName: "empty" }],
    ["the backup does not contain x", { backupName: "empty", hostPath: { source: "x", path: "/srv" } }],
    ["the backup does not contain the objects", { namespace: { source: "a", name: "a" } }],
    ["the volume data does not exist, and 0 claims reference it", ofData],
  ])("fails immediately, and is kept, with the error: %s", async (error, spec) => {
    await addBackup(api, "discarded", { spec: { discard: true } });
    await addBackup(api, "empty");
    const { controller, step } = await start(spec);
    expect(await step(2)).toEqual({ phase: "Failed", error });
    await controller.world.advance(2 * hourMs);
    expect(await controller.reconcile("r")).toBeUndefined();
    expect([controller.writes, controller.events]).toEqual([[], [`Warning RestoreFailed r: ${error}`]]);
  });

  test.each([
    ["another", "Failed"],
    [undefined, "Failed"],
    ["own", "Restoring"],
  ] as const)("fills a volume in another namespace only for that volume's PVC: %s", async (claimUid, phase) => {
    await api.add(volumes, volumeOf("data", { spec: { claimRef: { namespace: "victim", name: "data", uid: "own" } } }));
    const { step } = await start({ volumes: [{ source: "data", volumeName: "data", claimUid }] });
    expect(await step()).toMatchObject({
      phase,
      ...(phase === "Failed" && { error: expect.stringContaining("belongs to another claim") }),
    });
  });

  test("names the volume that has no copy", async () => {
    await setSaved(savedVolume("other"), savedVolume("data", { copies: [] }));
    await api.add(volumes, volumeOf("data"));
    const { step } = await start(ofData);
    expect(await step(2)).toMatchObject({ phase: "Failed", error: "the backup does not contain the volume data" });
  });

  test("tells the node which paths pods mount, even if they have no BackupRule", async () => {
    await setSaved(savedVolume("m1:/srv", { claim: "", hostPath: { path: "/srv" } }));
    const containers = [{ name: "web", image: "web", volumeMounts: [{ name: "v", mountPath: "/v", readOnly: true }] }];
    await api.add(pods, {
      metadata: { name: "web" },
      spec: { containers, volumes: [{ name: "v", hostPath: { path: "/srv/public" } }] },
    });
    // No pod of this template can ever start.
    const enforcing = { "pod-security.kubernetes.io/enforce": "baseline" };
    await api.client.create(resourceReferences.namespaces, { metadata: { name: "preview", labels: enforcing } });
    const labels = { app: "a" };
    const spec = { containers, volumes: [{ name: "v", hostPath: { path: "/srv/guessed" } }] };
    await api.add(resourceReferences.deployments, {
      metadata: { namespace: "preview", name: "tenant" },
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    });
    const { step, kubelet } = await start({ hostPath: { source: "m1:/srv", path: "/srv" }, node: "m2" });
    await step(2);
    expect(kubelet.jobs).toMatchObject([{ mountPoints: ["public"] }]);
  });

  test("waits for a cluster restore, and fails without a backup engine", async () => {
    const { controller } = await start(ofData, { isRestorePending: () => true });
    expect(await controller.reconcile("r")).toEqual({ requeueAfterMs: 500 });
    await new ControllerStepper(api, restoreController, {
      chooseNodeForVolumes: async () => ({ nodeName: "m1" }),
    }).settle();
    expect((await api.get(restores, "r")).status).toMatchObject({
      phase: "Failed",
      error: "this cluster has no backups",
    });
  });

  test("waits for its backup, and records when each phase began", async () => {
    await api.patch(backups, "b", { status: { phase: "Running" } });
    const { controller, step } = await start({ images: true });
    expect(await step()).toEqual({ phase: "Pending", message: "waiting for the backup to finish" });
    await controller.world.advance(hourMs);
    expect(await controller.reconcile("r")).toEqual({ requeueAfterMs: 15_000 });
    expect(controller.writes).toEqual([]);
    await api.patch(backups, "b", { status: { phase: "Completed" } });
    await step();
    expect((await api.get(restores, "r")).status).toEqual({ phase: "Restoring", lastTransitionTime: hoursAgo(-1) });
  });

  test.each([
    [undefined, "Failed"],
    ["Missing", "Restoring"],
  ] as const)("with policy=%s backs off, and is %s after a minute of errors", async (policy, phase) => {
    const { controller, step } = await start({ images: true, policy });
    const error = "the leader cannot load images because it does not use the embedded runtime";
    await controller.world.advance(hourMs);
    await step(2);
    expect(await controller.reconcile("r")).toEqual({ requeueAfterMs: 2_000 });
    await controller.world.advance(48_000);
    expect(await step()).toEqual({ phase: "Restoring", error });
    expect(await controller.reconcile("r")).toEqual({ requeueAfterMs: 12_000 });
    await controller.world.advance(12_000);
    expect(await step()).toEqual({ phase, error });
    expect(controller.events).toHaveLength(1);
  });

  test("recreated with the same name inherits neither status nor backoff", async () => {
    const { controller, step } = await start(ofData);
    const successor = { metadata: { name: "r" }, spec: { backupName: "b", images: true } };
    controller.intercept = (line) =>
      line === "GET backups/b" && api.remove(restores, "r").then(() => api.add(restores, successor));
    await controller.reconcile("r");
    expect(controller.writes).toEqual([]);

    controller.intercept = () => undefined;
    await api.remove(restores, "r");
    await controller.settle();
    await api.add(restores, successor);
    expect(await step()).toEqual({ phase: "Restoring" });
  });

  test("records no failure when it is deleted, or when the leader changes", async () => {
    const { controller } = await start(ofData);
    await api.add(restores, { metadata: { name: "next" }, spec: { backupName: "typo", images: true } });
    controller.intercept = (line) =>
      line === "GET backups/b" && api.remove(restores, "r").then(() => controller.sync());
    await expect(controller.reconcile("r")).rejects.toThrow("the operation was canceled");
    controller.parts.stop!();
    await expect(controller.reconcile("next")).rejects.toThrow("the server is no longer the leader");
  });

  test("is deleted an hour after it succeeded, unless it has unseen warnings or owns a Restore", async () => {
    const status = { phase: "Succeeded", lastTransitionTime: hoursAgo(0), warnings: ["incomplete"] } as const;
    const spec = { backupName: "b", images: true };
    await api.add(restores, { metadata: { name: "done" }, spec, status });
    const { metadata } = await api.add(restores, { metadata: { name: "parent" }, spec, status });
    const ownerReferences = ["other", metadata.uid].map((uid) => ({
      apiVersion: "v1",
      kind: "Restore",
      name: "x",
      uid,
    }));
    await api.add(restores, {
      metadata: { name: "unseen", ownerReferences },
      spec: { ...spec, policy: "Missing" },
      status,
    });
    const controller = new ControllerStepper(api, restoreController);
    await controller.world.advance(hourMs - 1);
    expect(await controller.reconcile("done")).toEqual({ requeueAfterMs: 1 });
    await controller.world.advance(1);
    expect(await controller.reconcile("parent")).toEqual({ requeueAfterMs: hourMs });
    for (const name of ["done", "unseen"]) await controller.reconcile(name);
    expect(await api.names(restores)).toEqual(["parent", "unseen"]);
  });

  test.each([
    ["1 image was loaded", ["a"]],
    ["2 images were loaded", ["a", "b"]],
  ])("reports that %s, and limits its warnings", async (message, names) => {
    const skipped = Array.from({ length: 51 }, () => ({ reference: "c", reason: "x".repeat(1_000) }));
    const images = { architecture: "amd64", async *archive() {}, load: async () => ({ names, skipped }) };
    const { step, store } = await start({ images: true }, { images });
    store(`${bucket} _cluster`, { id: "images" });
    await api.patch(backups, "b", { status: { images: [{ location: bucket, snapshotId: "images" }] } });
    const warnings = Array.from({ length: 50 }, () => "the image c was not loaded: ".padEnd(1_000, "x") + "…");
    warnings.push("further warnings were omitted: 1");
    expect(await step(2)).toEqual({ phase: "Succeeded", message, warnings });
  });
});

describe("a volume restore", () => {
  beforeEach(async () => {
    await api.add(volumes, volumeOf("data"));
    await api.add(claims, claimOf("data", { spec: { volumeName: "data" } }));
    await api.add(pods, podOf("db", ["data"]));
    await api.add(pods, podOf("web", ["other"]));
  });

  test.each([
    ["does not report the files that it sets aside", true, ["data"], []],
    ["reports the old files if their lost node returns", false, ["data"], ["VolumeHasNewerFiles"]],
    ["reports the old files if they were missing and reappear", true, [], ["VolumeHasNewerFiles"]],
  ])("%s", async (_, isReady, names, expected) => {
    const inventoryOf = (all: readonly string[]) => ({
      metadata: { name: "m1" },
      spec: { directories: all.map((name) => ({ kind: "localVolumes" as const, name })) },
    });
    await api.add(localVolumeInventories, inventoryOf(names));
    await setReady("m1", isReady);
    expect(await (await start(ofData)).step(2)).toMatchObject({ phase: "Succeeded" });
    const problemsOfNode = async () => {
      const state = {
        nodes: [await api.get(nodes, "m1")],
        volumeMoves: [],
        persistentVolumes: [await api.get(volumes, "data")],
        localVolumeInventories: [asCreated(inventoryOf(["data"]))],
      };
      const context = { isOverdue: () => false } as unknown as RuleContext;
      return [...localVolumeProblems(state, context)].filter(({ object }) => object.kind === "Node");
    };
    if (!isReady) expect(await problemsOfNode()).toEqual([]);
    await setReady("m1", true);
    expect(await problemsOfNode()).toMatchObject(
      expected.map((code) => ({ code, parameters: { claim: "default/data" } })),
    );
  });

  test("is reported on the claim as a rewind, even if it is interrupted", async () => {
    await api.remove(pods, "db");
    await setReady("m1", false);
    const { controller, step } = await start(ofData);
    await step();
    const { intercept } = controller;
    controller.intercept = (line, request) =>
      controller.writes.includes("PATCH persistentvolumeclaims/data")
        ? apiErrorResponse(500, "InternalError")
        : intercept(line, request);
    await expect(step()).rejects.toThrow("InternalError");
    const reported = async () => [
      ...rewindProblems({
        persistentVolumeClaims: [await api.get(claims, "data")],
        persistentVolumes: [await api.get(volumes, "data")],
      }),
    ];
    const expected = [
      { code: "VolumeRewound", parameters: { directory: "m1/data", backupTime: expect.stringMatching(/^20.*Z$/) } },
    ];
    expect(await reported()).toMatchObject(expected);

    controller.intercept = intercept;
    await controller.world.advance(2_000);
    expect((await step()).phase).toBe("Succeeded");
    expect(await reported()).toMatchObject(expected);
  });

  test("populates a new directory, switches to it, and restarts the pods that use the old files", async () => {
    await api.add(pods, podOf("waiting", ["data"], { status: { phase: "Pending" } }));
    const { controller, step, kubelet, unique } = await start(ofData);
    const directory = `data.${unique}`;
    expect(await step()).toEqual({ phase: "Restoring", node: "m1", directories: [directory] });
    expect(await step()).toEqual({
      phase: "Succeeded",
      node: "m1",
      directories: [directory],
      message: "the files are on m1",
    });
    expect(controller.writes).toEqual([
      "POST nodes/m1/proxy/backups/restore",
      "PATCH persistentvolumes/data",
      "DELETE pods/db",
      "PATCH persistentvolumeclaims/data",
      "PATCH persistentvolumes/data",
      "PATCH persistentvolumeclaims/data",
      "PUT restores/r/status",
    ]);
    expect(kubelet.jobs).toMatchObject([
      { repository: { url: `${bucket}/m1` }, snapshotId: "data", directory, capacityBytes: 1024, sizeBytes: 7 },
    ]);
    expect(await dataLocation()).toBe(`m1/${directory}`);
    expect((await api.get(claims, "data")).metadata.annotations).toContainValue("m1");
    expect(await api.names(pods)).toEqual(["db (terminating)", "waiting", "web"]);
    expect(controller.events).toEqual([]);
  });

  test.each([
    "POST nodes/m1/proxy/backups/restore",
    "PATCH persistentvolumes/data",
    "PATCH persistentvolumeclaims/data",
    "DELETE pods/db",
    "PUT restores/r/status",
  ])("that is interrupted at %s resumes, and sets only the old directory aside", async (write) => {
    const { controller, step, unique } = await start(ofData);
    const directories = ["data", `data.${unique}`].map((name) => ({ kind: "localVolumes" as const, name }));
    await api.add(localVolumeInventories, { metadata: { name: "m1" }, spec: { directories } });
    await step();
    const { intercept } = controller;
    controller.intercept = (line, request) =>
      controller.writes.includes(write) ? apiErrorResponse(500, "InternalError") : intercept(line, request);
    await expect(step()).rejects.toThrow("InternalError");

    controller.intercept = intercept;
    await controller.world.advance(2_000);
    expect((await step()).phase).toBe("Succeeded");
    expect((await api.get(volumes, "data")).metadata.annotations).toMatchObject({
      [localVolumeAnnotations.directory]: `data.${unique}`,
      [localVolumeAnnotations.setAside]: "m1/data",
    });
    expect((await api.get(claims, "data")).metadata.annotations).toContainValue("m1");
    expect(volumeHolderOf(await api.get(volumes, "data"))).toBeUndefined();
    expect(await api.names(pods)).toEqual(["db (terminating)", "web"]);
  });

  test("of missing files switches again if the new node is deleted before it has finished", async () => {
    await api.remove(nodes, "m1");
    const { step, unique } = await start({ ...ofData, policy: "Missing" });
    const annotations = { [localVolumeAnnotations.directory]: `data.${unique}` };
    await api.patch(volumes, "data", { metadata: { annotations } });
    expect((await step(2)).phase).toBe("Succeeded");
    expect(await dataLocation()).toBe(`m2/data.${unique}`);
  });

  test.each([true, false])("of missing files never refills a replicated directory (exists: %p)", async (exists) => {
    const annotations = { [localVolumeAnnotations.directory]: "replicated.data" };
    await api.patch(volumes, "data", { metadata: { annotations } });
    const { step, kubelet, unique } = await start({ ...ofData, policy: "Missing" });
    kubelet.answer = (job) => ({ result: "repository" in job || exists });
    expect((await step(2)).phase).toBe("Succeeded");
    expect(await dataLocation()).toBe(exists ? "m1/replicated.data" : `m1/replicated.data.${unique}`);
    const newerFiles = (await api.get(volumes, "data")).metadata.annotations![localVolumeAnnotations.newerFiles];
    expect(newerFiles).toBe(exists ? undefined : "m1/replicated.data");
  });

  test("of missing files asks only its own node about replicated directories", async () => {
    const annotations = { [localVolumeAnnotations.directory]: "replicated.other" };
    await api.add(
      volumes,
      volumeOf("other", { metadata: { annotations }, spec: { nodeAffinity: volumeNodeAffinityFor("m2") } }),
    );
    const both = ["data", "other"].map((name) => ({ source: name, volumeName: name }));
    const { step, kubelet } = await start({ volumes: both, policy: "Missing" });
    expect(await step()).toMatchObject({ phase: "Restoring", node: "m1" });
    expect(kubelet.jobs).toEqual([]);
  });

  test("moves the volume off a NotReady node, and force-deletes the pods there", async () => {
    await setReady("m1", false);
    const { step, choices, unique } = await start(ofData);
    await step(2);
    expect(choices).toMatchObject([{ volumeNames: ["data"], sourceNodeName: "m1", pods: [podWith("data")] }]);
    expect([await dataLocation(), await api.names(pods)]).toEqual([`m2/data.${unique}`, ["web"]]);
  });

  test("changes nothing if no copy can be read", async () => {
    const copies = ["s3:lost", bucket].map((location) => ({ location, snapshotId: "data" }));
    await setSaved(savedVolume("data", { copies }));
    const { step, kubelet } = await start(ofData);
    kubelet.answer = () => ({ error: "the disk is full", reason: "Other" });
    expect(await step(2)).toMatchObject({
      phase: "Restoring",
      error: "the repository m1 in s3:lost does not exist; on m1, the disk is full",
    });
    expect([await dataLocation(), await api.names(pods)]).toEqual(["m1/data", ["db", "web"]]);
  });

  test("grants the node only read access to a repository on another node", async () => {
    await setSaved(savedVolume("data", { copies: [{ location: "node:m2", snapshotId: "data" }] }));
    const { step, kubelet, store } = await start(ofData);
    store("node:m2 m1", { id: "data" });
    await step(2);
    expect(kubelet.jobs).toMatchObject([{ access: "read" }, { access: "read" }, { snapshotId: "data" }]);
  });

  test.each([
    ["x is not a local volume", "Failed", { spec: thirdPartyCsiSource }],
    [
      "the volume x is being moved",
      "Pending",
      { metadata: { annotations: { [localVolumeAnnotations.moving]: "move" } } },
    ],
    ["the node full cannot take the volume: no space", "Pending", { metadata: { annotations: undefined } }],
  ] as const)("does not start if %s", async (error, phase, changes) => {
    await api.add(volumes, volumeOf("x", changes));
    const { step } = await start({ volumes: [{ source: "data", volumeName: "x" }], node: "full" });
    expect(await step()).toEqual({ phase, error });
  });

  test("reports why no node can host the volume", async () => {
    await setReady("m1", false);
    await api.add(restores, { metadata: { name: "r" }, spec: { backupName: "b", ...ofData } });
    const { engine } = await createEngine(api);
    const controller = new ControllerStepper(api, restoreController, {
      backups: engine,
      chooseNodeForVolumes: async () => ({ reason: "no space" }),
    });
    await controller.reconcile("r");
    expect(controller.events).toEqual(["Warning RestoreFailed r: no node can take the volume: no space"]);
  });

  test("is replanned if its node goes down before the switch", async () => {
    const { step } = await start({ ...ofData, node: "m2" });
    await step();
    await setReady("m2", false);
    expect(await step()).toEqual({ phase: "Pending", message: "the node m2 is not ready" });
  });

  test.each([
    ["a released volume", { status: { phase: "Released" } }],
    ["a volume without a claim", { spec: { claimRef: null } }],
  ])("of %s touches no PVC or pod", async (_, patch) => {
    await api.patch(volumes, "data", patch);
    const { controller, step } = await start(ofData);
    expect((await step(2)).phase).toBe("Succeeded");
    expect(new Set(controller.writes.slice(1, -1))).toEqual(new Set(["PATCH persistentvolumes/data"]));
  });

  test("of missing files waits for the node, and keeps the directory and the pods", async () => {
    const { controller, step } = await start({ ...ofData, policy: "Missing" });
    expect(await step()).toEqual({ phase: "Restoring", node: "m1", directories: ["data"] });
    await setReady("m1", false);
    expect(await step(2)).toEqual({ phase: "Pending", message: "waiting for the node m1" });
    await setReady("m1", true);
    expect((await step(2)).phase).toBe("Succeeded");
    expect(controller.writes.slice(1, -1)).toEqual(["PATCH persistentvolumeclaims/data"]);
  });

  test.each([
    ["Missing", "data", true, "leader"],
    ["Missing", "data", false, "m2"],
    ["Missing", "other", true, "m2"],
    ["Always", "data", true, "m2"],
  ] as const)(
    "from a deleted node, policy=%s, with a host path in group %s, movable=%p, goes to %s",
    async (policy, group, movable, node) => {
      await api.remove(nodes, "m1");
      await setSaved(savedVolume("data"), savedVolume("m1:/srv", { group, hostPath: { path: "/srv", movable } }));
      expect((await (await start({ ...ofData, policy })).step()).node).toBe(node);
    },
  );

  test.each([
    ["scratch", "Delete"],
    ["unknown", "Retain"],
    ["", "Retain"],
  ])("creates the volume for a PVC of class %p with the policy %s", async (storageClassName, policy) => {
    await api.add(storageClasses, { metadata: { name: "scratch" }, provisioner: "example.com/disks" });
    const claim = await api.add(claims, claimOf("copy", { spec: { volumeName: "new", storageClassName } }));
    await api.add(pods, podOf("user", ["copy"]));
    const { controller, step, choices, unique } = await start({ volumes: [{ source: "data", volumeName: "new" }] });
    await step(2);
    expect(choices).toMatchObject([{ volumeNames: [], sourceNodeName: "", pods: [podWith()] }]);
    expect(controller.writes.slice(1, -1)).toEqual(["POST persistentvolumes"]);
    const volume = await api.get(volumes, "new");
    expect(localVolumeLocation(volume)).toBe(`m2/new.${unique}`);
    expect(volume.metadata.annotations).not.toContainKey(localVolumeAnnotations.restoredFrom);
    expect(volume).toMatchObject({
      metadata: { annotations: { [localVolumeAnnotations.used]: hoursAgo(0) } },
      spec: { claimRef: { uid: claim.metadata.uid }, persistentVolumeReclaimPolicy: policy },
    });
  });

  test("creates no volume that another tenant's PVC references too", async () => {
    await api.remove(volumes, "data");
    await api.add(claims, claimOf("thief", { metadata: { namespace: "kube-public" }, spec: { volumeName: "data" } }));
    const error = "the volume data does not exist, and 2 claims reference it";
    expect(await (await start(ofData)).step()).toEqual({ phase: "Failed", error });
  });

  test("completes once any volume has switched, even if the new node is lost", async () => {
    await setReady("m1", false);
    for (const name of ["db", "web"]) await api.remove(pods, name);
    await api.add(volumes, volumeOf("other"));
    const both = ["other", "data"].map((name) => ({ source: name, volumeName: name }));
    const { controller, step, faults, unique } = await start({ volumes: both });
    faults.set("PATCH persistentvolumes/data", apiErrorResponse(500, "InternalError"));
    expect((await step(2)).error).toBe("InternalError");
    faults.clear();
    await setReady("m1", true);
    await setReady("m2", false);
    await api.add(pods, podOf("db", ["data"]));
    await controller.world.advance(2_000);
    expect((await step()).message).toBe("the files are on m2");
    expect([await dataLocation(), await api.names(pods)]).toEqual([`m2/data.${unique}`, ["db (terminating)"]]);
  });
});

describe("volumes that were restored as new PersistentVolumes, and whose node is lost", () => {
  const claimNames = ["data", "wal"];
  const savedAs = (prefix: string, name: string, more: object = {}) =>
    savedVolume(name, { name: `${prefix}-${name}`, ...more });
  const predecessors = (more: object = {}) => claimNames.map((name) => savedAs("old", name, more));
  const addBackupAt = (name: string, hours: number, saved: object[]) =>
    addBackup(api, name, { status: { startTime: hoursAgo(hours), volumes: saved } });
  let controller: ControllerStepper;

  beforeEach(async () => {
    await api.patch(backups, "b", { status: { startTime: hoursAgo(5), volumes: predecessors() } });
    for (const name of claimNames) await api.add(claims, claimOf(name, { spec: { volumeName: `new-${name}` } }));
    const wanted = claimNames.map((name) => ({ source: `old-${name}`, volumeName: `new-${name}` }));
    const started = await start({ volumes: wanted, node: "m1" });
    ({ controller } = started);
    await started.step(2);
    for (const name of claimNames) await api.patch(volumes, `new-${name}`, { status: { phase: "Bound" } });
    await api.add(pods, podOf("db", claimNames));
    await setReady("m1", false);
  });

  /** Returns the backup age that `agent status` reports for each claim. */
  async function reportedAges() {
    const state = {
      nodes: (await api.client.list(nodes, {})).items,
      persistentVolumes: (await api.client.list(volumes, {})).items,
      backups: (await api.client.list(backups, {})).items,
      volumeMoves: [],
      localVolumeInventories: [],
    };
    const context = { isOverdue: () => true, nowMs: Date.parse(hoursAgo(0)) } as unknown as RuleContext;
    return Array.from(localVolumeProblems(state, context), (each) =>
      each.code === "VolumeNodeLostWithBackup" ? each.parameters?.age : each.code,
    );
  }

  /** Runs `agent volume restore data`, and returns the backup and the sources that it restored. */
  async function runRemedy(backupName?: string) {
    const { io } = bufferIo({
      connect: async () => ({
        server: "https://api.test",
        kubeconfig: "",
        credentials: {},
        namespace: undefined,
        userAgent: "test",
        openSocket: () => Promise.reject(new Error("no kubelet in this test")),
        transport: api.cluster.transportAs(admin),
      }),
    });
    await api.remove(restores, "r");
    const exitCode = (await planClaimRestore(io, "data", backupName, {})).apply(() => undefined);
    await until(async () => (await api.names(restores)).length > 0);
    const { metadata, spec } = (await api.client.list(restores, {})).items[0]!;
    for (let step = 0; step < 2; step++) await controller.reconcile(metadata.name);
    expect(await exitCode).toBe(0);
    return [spec.backupName, ...spec.volumes!.map(({ source }) => source)];
  }

  test("move to another node together", async () => {
    expect(await reportedAges()).toEqual(["5h", "5h"]);
    expect(await runRemedy()).toEqual(["b", "old-data", "old-wal"]);
    expect((await api.client.list(volumes, {})).items.map(localVolumeNodeOf)).toEqual(["m2", "m2"]);
    expect(await api.names(pods)).toEqual([]);
  });

  test.each([
    ["of their retained predecessors", { released: true }],
    ["that the user passed over", {}],
  ])("do not inherit a newer backup %s", async (_, more) => {
    await addBackupAt("newer", 4, predecessors(more));
    expect(await reportedAges()).toEqual(["5h", "5h"]);
    expect(await runRemedy()).toEqual(["b", "old-data", "old-wal"]);
  });

  test("inherit the backup that was restored last", async () => {
    await addBackupAt("older", 9, predecessors());
    expect(await runRemedy("older")).toEqual(["older", "old-data", "old-wal"]);
    await setReady("m2", false);
    expect(await reportedAges()).toEqual(["9h", "9h"]);
  });

  test("prefer their own backup", async () => {
    const own = claimNames.map((name) => savedAs("new", name));
    await addBackupAt("own", 4, [...predecessors({ released: true }), ...own]);
    await addBackupAt("newer", 3, predecessors({ released: true }));
    expect(await reportedAges()).toEqual(["4h", "4h"]);
    expect(await runRemedy()).toEqual(["own", "new-data", "new-wal"]);
  });
});

/** Matches a pod with these claims and the token that admission adds. */
const podWith = (...names: string[]) => ({
  spec: { volumes: [...names.map((name) => ({ name })), { projected: {} }] },
});

describe("a host path restore", () => {
  const hostPath = { source: "m1:/srv", path: "/srv" };
  const pinned = { nodeName: "", nodeSelector: { "kubernetes.io/hostname": "m1" } };
  const mounting = (...paths: string[]) => ({
    volumes: paths.map((path, index) => ({ name: `v${index}`, hostPath: { path } })),
    containers: [
      { name: "c", image: "app", volumeMounts: paths.map((mountPath, index) => ({ name: `v${index}`, mountPath })) },
    ],
  });
  const addPod = (name: string, spec: object = {}, phase = "Running", metadata: object = {}) =>
    api.add(
      pods,
      podOf(name, [], { metadata, spec: { ...mounting("/opt", "/srv/site"), ...spec }, status: { phase } }),
    );
  const addDeployment = (namespace: string, name: string, spec: ReturnType<typeof mounting>) => {
    const template = { metadata: { labels: { app: name } }, spec: { ...pinned, ...spec } };
    return api.add(deployments, { ...newDeployment(name, 1, { template }), metadata: { namespace, name } });
  };
  const savePath = (more: object = {}) =>
    setSaved(savedVolume("other"), savedVolume("m1:/srv", { claim: "", hostPath: { path: "/srv", ...more } }));
  const ruleSources = async () => (await api.client.list(backupRules, {})).items.map(({ spec }) => spec.source).sort();
  const sources = ["default/data", "m1:/opt", "m1:/srv", "m1:/srv/disk", "m3:/srv/other"];

  beforeEach(async () => {
    await savePath();
    for (const source of sources)
      await api.add(backupRules, newBackupRule({ source, action: "Include", project: "default" }));
    await addPod("web");
  });

  test("preserves the old files, and restarts only the node's running pods that mount them", async () => {
    await addPod("elsewhere", { nodeName: "m2" });
    await addPod("failed", {}, "Failed");
    await addPod("succeeded", {}, "Succeeded");
    await addPod("unrelated", mounting("/srv2"));
    await addPod("unscheduled", pinned);
    const { controller, step, kubelet, uid, unique } = await start({ hostPath });
    kubelet.answer = ({ snapshot }) => ({ result: snapshot ? { setAside: true } : { needsSnapshot: true } });
    const asideSuffix = `.before-restore-${unique}`;
    const message = `the files are in m1:/srv; the previous files are in /srv${asideSuffix}`;
    expect(await step(2)).toEqual({
      phase: "Succeeded",
      node: "m1",
      message,
      warnings: [],
      rewoundToTime: expect.any(String),
    });
    const job = {
      path: "/srv",
      isFile: false,
      sizeBytes: 7,
      restoreId: uid,
      asideSuffix,
      mountPoints: ["disk", "site"],
    };
    const snapshot = { repository: expect.objectContaining({ url: `${bucket}/m1` }), snapshotId: "m1:/srv" };
    expect(kubelet.jobs).toEqual([job, { ...job, snapshot }]);
    expect(controller.writes.slice(1, -1)).toEqual([
      "POST nodes/m1/proxy/backups/restore-host-path",
      "DELETE pods/web",
    ]);
    expect(await api.names(pods)).toContain("web (terminating)");
  });

  test("fails at once if the node rejects the snapshot", async () => {
    const { step, kubelet } = await start({ hostPath, policy: "Missing" });
    kubelet.answer = ({ snapshot }) => ({ result: snapshot ? { refusal: "forged" } : { needsSnapshot: true } });
    expect(await step(2)).toMatchObject({ phase: "Failed", error: "forged" });
  });

  test("with policy=Missing waits for the node, and replaces neither files nor pods", async () => {
    await savePath({ singleFile: true });
    const { step, kubelet, uid } = await start({ hostPath, policy: "Missing" });
    kubelet.answer = () => ({ result: { isKept: true } });
    await step();
    await setReady("m1", false);
    expect(await step()).toEqual({ phase: "Pending", node: "m1", message: "the node m1 is not ready" });
    expect(await step()).toEqual({ phase: "Pending", node: "m1", message: "waiting for the node m1" });
    await setReady("m1", true);
    expect(await step(2)).toEqual({
      phase: "Succeeded",
      node: "m1",
      message: "m1:/srv exists and was left unchanged",
      warnings: [],
    });
    expect(kubelet.jobs).toEqual([
      { path: "/srv", isFile: true, sizeBytes: 7, restoreId: uid, mountPoints: ["disk", "site"] },
    ]);
    expect(await api.names(pods)).toEqual(["web"]);
  });

  const gone = (subject: string) =>
    `/srv was backed up from the worker m1, which is gone. To restore it on another node, run "agent volume restore ${subject} --backup b --node NODE"`;
  test.each([
    ["m1:/srv", "Always", "the node m1 is not ready; choose another with --node"],
    ["m1:/srv", "Missing", gone("m1:/srv")],
    ["other", "Missing", gone("other -n default")],
  ] as const)(
    "of %s with policy=%s does not choose another node for a worker's files",
    async (source, policy, error) => {
      await api.remove(nodes, "m1");
      expect(await (await start({ hostPath: { source, path: "/srv" }, policy })).step()).toEqual({
        phase: "Failed",
        error,
      });
    },
  );

  test("moves a server's path to the leader, and warns if other files are there", async () => {
    await savePath({ movable: true });
    await api.remove(nodes, "m1");
    const { step, kubelet } = await start({ hostPath, policy: "Missing" });
    kubelet.answer = () => ({ result: { isKept: true } });
    expect((await step(2)).warnings).toEqual([
      'leader:/srv exists and was not overwritten. To replace it, run "agent volume restore m1:/srv --backup b --node leader"',
    ]);
    expect(await api.names(pods)).toEqual([]);
  });

  test.each(["leader", "lost"])("does not move a path to where the same path of %s belongs", async (node) => {
    const saved = (from: string) => ({
      ...savedVolume(`${from}:/srv`),
      claim: "",
      node: from,
      hostPath: { path: "/srv", movable: true },
    });
    await setSaved(saved("m1"), saved(node));
    await api.remove(nodes, "m1");
    const { phase, error } = await (await start({ hostPath, policy: "Missing" })).step();
    expect([phase, error]).toEqual(["Failed", expect.stringContaining(`${node}:/srv`)]);
  });

  test("on another node moves the workloads, then the BackupRules, and replaces the pods that are stuck", async () => {
    await addDeployment("default", "companion", mounting());
    await addDeployment("default", "other-path", mounting("/opt"));
    await addDeployment("kube-public", "foreign", mounting());
    await addDeployment("kube-public", "site", mounting("/srv"));
    await api.add(deployments, newDeployment("unpinned", 1));
    await addPod("bare", pinned, "Pending", { ownerReferences: [] });
    await addPod("elsewhere", { ...pinned, nodeName: "leader" });
    await addPod("free", { nodeName: "" });
    await addPod("stuck", pinned);
    const { controller, step, faults } = await start({ hostPath, node: "m2" });
    faults.set("PUT deployments/companion", apiErrorResponse(403, "Forbidden"));
    expect((await step(2)).error).toBe("failed to move default/companion to m2: Forbidden");
    expect(await ruleSources()).toEqual(sources);

    faults.clear();
    await controller.world.advance(2_000);
    expect(await step()).toEqual({
      phase: "Succeeded",
      node: "m2",
      message: "the files are in m2:/srv",
      warnings: [],
      rewoundToTime: expect.any(String),
    });
    const { items } = await api.client.list(deployments, {});
    const moved = items.filter(({ spec }) => spec.template.spec.nodeSelector?.["kubernetes.io/hostname"] === "m2");
    expect(moved.map(({ metadata }) => metadata.name)).toEqual(["companion", "site"]);
    expect(await ruleSources()).toEqual(["default/data", "m1:/opt", "m2:/srv", "m2:/srv/disk", "m3:/srv/other"]);
    expect(await api.names(pods)).toEqual(["bare", "elsewhere", "free", "web (terminating)"]);
  });

  test.each([
    ["data", "m2", "/srv", true],
    ["data", "m2", "/copy", false],
    ["data", "m1", "/copy", false],
    ["other", "m2", "/copy", false],
  ])("of the volume %s to %s:%s moves the volume and its pods: %p", async (source, node, path, isMoved) => {
    await setSaved(savedVolume("data", { hostPath: { path: "/srv" } }), savedVolume("other"));
    await api.add(volumes, volumeOf("data", { spec: { csi: undefined, local: { path: "/srv" } } }));
    await api.add(pods, podOf("db", ["data"]));
    await api.add(pods, podOf("unrelated", []));
    const { step, uid } = await start({ hostPath: { source, path }, node });
    expect((await step(2)).phase).toBe("Succeeded");
    const volume = await api.get(volumes, "data");
    expect([localVolumeNodeOf(volume), volume.metadata.annotations![restoredByAnnotation]]).toEqual(
      isMoved ? ["m2", uid] : ["m1", undefined],
    );
    expect(await api.names(pods)).toContainValues([isMoved ? "db (terminating)" : "db", "unrelated"]);
  });
});

describe("a namespace restore", () => {
  const saved = (kind: string, { metadata, ...rest }: KubeObject & { data?: object }) => ({
    apiVersion: "v1",
    kind,
    ...rest,
    metadata: { namespace: "shop", uid: `old-${metadata.name}`, ...metadata },
  });
  const shop = saved("Namespace", { metadata: { name: "shop", namespace: undefined } });
  const owner = (name: string) => ({ apiVersion: "v1", kind: "ConfigMap", name, uid: `old-${name}` });

  async function startWith(name: string, objects: readonly object[], changes?: Partial<BackupEngine>) {
    const started = await start({ namespace: { source: "shop", name } }, changes);
    started.store(`${bucket} _cluster`, {
      id: "all",
      content: objects.map((each) => `${JSON.stringify(each)}\n`).join(""),
    });
    await api.patch(backups, "b", { status: { objects: [{ location: bucket, snapshotId: "all" }] } });
    return started;
  }

  test("creates the missing objects with their new owners, and changes no existing object", async () => {
    const existing = await api.add(configMaps, { metadata: { name: "existing" }, data: { version: "new" } });
    const { step } = await startWith("default", [
      shop,
      saved("ConfigMap", { metadata: { name: "child", ownerReferences: [owner("existing"), owner("gone")] } }),
      saved("ConfigMap", {
        metadata: { name: "existing", ownerReferences: [owner("child")] },
        data: { version: "old" },
      }),
      saved("ConfigMap", { metadata: { name: "foreign", namespace: "bank" } }),
      saved("ConfigMap", { apiVersion: "storage.k8s.io/v0", metadata: { name: "custom" } }),
    ]);
    expect(await step(2)).toEqual({
      phase: "Succeeded",
      message: "1 objects were created, and 2 already existed",
      warnings: ["ConfigMap custom was not restored: the cluster does not serve storage.k8s.io/v0"],
    });
    expect(await api.get(configMaps, "existing")).toMatchObject(existing);
    expect((await api.get(configMaps, "child")).metadata.ownerReferences).toEqual([
      { ...owner("existing"), uid: existing.metadata.uid },
    ]);
  });

  test("creates no workload until the namespace's quotas are enforced", async () => {
    const { resourceQuotas } = resourceReferences;
    const hard = { pods: "1" };
    const { controller, step } = await startWith("default", [
      saved("Deployment", { ...newDeployment("web", 50), apiVersion: "apps/v1", metadata: { name: "web" } }),
      { ...saved("ResourceQuota", { metadata: { name: "limit" } }), spec: { hard } },
    ]);
    const restoring = step(2);
    await until(async () => (await api.names(resourceQuotas)).length > 0);
    await controller.world.advance(5_000);
    expect(await api.names(deployments)).toEqual([]);
    await api.patch(resourceQuotas, "limit", { status: { hard, used: { pods: "0" } } });
    await until(() => controller.world.advance(100).then(async () => (await api.names(deployments)).length > 0));
    expect((await restoring).phase).toBe("Succeeded");
  });

  test("ignores cluster-scoped objects that are named like the namespace", async () => {
    const namedShop = (apiVersion: string, kind: string) => ({ ...shop, apiVersion, kind });
    const rbac = "rbac.authorization.k8s.io";
    const { step } = await startWith("shop", [
      namedShop(`${rbac}/v1`, "ClusterRole"),
      {
        ...namedShop(`${rbac}/v1`, "ClusterRoleBinding"),
        roleRef: { apiGroup: rbac, kind: "ClusterRole", name: "cluster-admin" },
      },
      namedShop("example.com/v1", "Namespace"),
      shop,
    ]);
    expect(await step(2)).toEqual({
      phase: "Succeeded",
      message: "1 objects were created, and 0 already existed",
      warnings: [],
    });
  });

  test("names the access that it brings back", async () => {
    const subjects = [
      { kind: "User", name: "jane\u202e" },
      { kind: "ServiceAccount", namespace: "ci", name: "bot" },
    ];
    const annotations = { "kubernetes.io/service-account.name": "default" };
    const { step } = await startWith("default", [
      {
        ...saved("RoleBinding", { apiVersion: "rbac.authorization.k8s.io/v1", metadata: { name: "team" } }),
        roleRef: { kind: "ClusterRole", name: "edit" },
        subjects,
      },
      { ...saved("Secret", { metadata: { name: "token", annotations } }), type: "kubernetes.io/service-account-token" },
    ]);
    expect(await step(2)).toMatchObject({
      warnings: [
        'RoleBinding "team" grants the ClusterRole "edit" again, to User "jane", ServiceAccount "ci/bot"',
        'Secret token gets a new token of the ServiceAccount "default"',
      ],
    });
  });

  test("a retry completes the objects of its first attempt, but not those of another restore", async () => {
    const annotations = { [restoredByAnnotation]: "another" };
    const existing = await api.add(configMaps, { metadata: { name: "existing", annotations } });
    let isDown = true;
    const create: typeof api.client.create = (resource, object, ...rest) => {
      if (isDown && object.metadata.name === "last") return unavailable.create(resource, object, ...rest);
      return api.client.create(resource, object, ...rest);
    };
    const unavailable = createClient({ transport: async () => apiErrorResponse(503, "Timeout"), userAgent: "test" });
    const ownerReferences = [owner("parent")];
    const objects = [
      saved("ConfigMap", { metadata: { name: "parent" } }),
      saved("ConfigMap", { metadata: { name: "child", ownerReferences, annotations } }),
      saved("ConfigMap", { metadata: { name: "existing", ownerReferences } }),
      saved("PersistentVolumeClaim", claimOf("nfs", { spec: { volumeName: "nfs" } })),
      saved("PersistentVolumeClaim", claimOf("last")),
    ];
    const { controller, step } = await startWith("default", objects, { administrator: { ...api.client, create } });
    expect(await step(2)).toEqual({ phase: "Restoring", error: "Timeout" });

    isDown = false;
    await controller.world.advance(10_000);
    expect(await step()).toMatchObject({
      message: "4 objects were created, and 1 already existed",
      warnings: expect.arrayContaining([expect.stringContaining("PersistentVolumeClaim nfs is empty")]),
    });
    expect((await api.get(configMaps, "child")).metadata.ownerReferences).toEqual([
      { ...owner("parent"), uid: (await api.get(configMaps, "parent")).metadata.uid },
    ]);
    expect(await api.get(configMaps, "existing")).toMatchObject(existing);
  });

  test("restores the files of new PVCs on their nodes, and keeps the files of existing PVCs", async () => {
    const own = (name: string, node = "m1") => savedVolume(name, { claim: `shop/${name}`, node });
    await setSaved(own("data"), own("wal"), own("logs", "gone"), own("kept"));
    for (const name of ["kept", "kept-nfs"]) await api.add(claims, claimOf(name));
    const all = ["data", "logs", "wal", "kept", "nfs", "kept-nfs"].map((name) =>
      saved("PersistentVolumeClaim", claimOf(name, { spec: { volumeName: name } })),
    );
    const { step, uid, unique } = await startWith("default", all);
    expect((await step(2)).warnings).toEqual([
      'the claim kept exists and keeps its files; use "agent volume restore" to replace them',
      "PersistentVolumeClaim nfs is empty, because the backup does not have its files",
    ]);
    const child = (name: string, ...names: string[]) => ({
      metadata: { name, ownerReferences: [{ kind: "Restore", name: "r", uid }] },
      spec: { backupName: "b", volumes: names.map((source) => ({ source, volumeName: `${source}-${unique}` })) },
    });
    expect((await api.client.list(restores, {})).items.slice(1)).toMatchObject([
      child("r-1", "data", "wal"),
      child("r-2", "logs"),
    ]);
    expect((await api.client.list(restores, {})).items.slice(1).map(({ spec }) => spec.node)).toEqual([
      "m1",
      undefined,
    ]);
  });

  test.each([
    ["the backup has no namespace shop", "default", [], "Failed"],
    ["the namespace leaving is still being deleted", "leaving", [shop], "Restoring"],
    ['Namespace "UPPER" is invalid', "UPPER", [shop], "Restoring"],
  ])("stops if %s", async (error, name, objects, phase) => {
    await api.add(namespaces, { metadata: { name: "leaving", ...terminating } });
    expect(await (await startWith(name, objects)).step(2)).toMatchObject({
      phase,
      error: expect.stringContaining(error),
    });
  });

  test.each(["ServiceUnavailable", "Timeout"])("retries an object after %s instead of skipping it", async (reason) => {
    const { create } = createClient({ transport: async () => apiErrorResponse(503, reason), userAgent: "test" });
    const administrator = { ...api.client, create };
    const { step } = await startWith("default", [saved("ConfigMap", { metadata: { name: "a" } })], { administrator });
    expect(await step(2)).toEqual({ phase: "Restoring", error: reason });
  });
});
