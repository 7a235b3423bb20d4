/** When controllers start a failover or a replacement backup on their own. */
import { describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { formatTime, localVolumeAnnotations } from "#api/index.ts";
import { keepPodsLabel } from "#api/kubun/index.ts";
import { backups, restores } from "#features/backup/api/index.ts";
import { backupCopyCheckController } from "#features/backup/controllers/copy-check/controller.ts";
import { volumeFailoverController } from "#features/backup/controllers/failover/controller.ts";
import { ControllerStepper, SharedApiServer, startMs } from "../controllers/stepper.ts";
import { claimOf, nodeOf, podOf, readiness, volumeOf } from "../controllers/storage-objects.ts";
import { testBackupTarget } from "./harness.ts";
import { addBackup, bucket, createEngine, hourMs, savedVolume } from "./stored-backups.ts";

const api = new SharedApiServer();
const { nodes, persistentVolumeClaims: claims, persistentVolumes, pods } = resourceReferences;

describe("a failover", () => {
  const after = (delay: string | null) => ({
    metadata: { annotations: { [localVolumeAnnotations.failoverAfter]: delay } },
  });
  const downFor = (seconds: number) =>
    api.patch(nodes, "m1", {
      status: {
        conditions: [{ type: "Ready", status: "Unknown", lastTransitionTime: formatTime(startMs - seconds * 1000) }],
      },
    });
  const addRestore = (name: string, volumeNames: string[], phase: "Pending" | "Failed") =>
    api.add(restores, {
      metadata: { name },
      spec: { backupName: "b1", volumes: volumeNames.map((source) => ({ source, volumeName: source })) },
      status: { phase },
    });

  /** The claims db and log share a pending pod, and their node has been down for exactly the longer of their delays. */
  async function start() {
    await api.add(nodes, nodeOf("m1"));
    await downFor(60);
    for (const [name, delay] of Object.entries({ db: "1m", log: "30s" })) {
      const {
        metadata: { uid },
      } = await api.add(claims, claimOf(name, { ...after(delay), spec: { volumeName: name } }));
      await api.add(persistentVolumes, volumeOf(name, { spec: { claimRef: { namespace: "default", name, uid } } }));
    }
    await api.add(pods, podOf("new", ["db", "log"], { spec: { nodeName: undefined } }));
    await addBackup(api, "b1", { status: { volumes: [savedVolume("db"), savedVolume("log")] } });
    return new ControllerStepper(api, volumeFailoverController);
  }

  test("restores the whole group, once for each outage", async () => {
    const controller = await start();
    await addRestore("finished", ["db"], "Failed");
    await addRestore("unrelated", ["wiki"], "Pending");
    await api.add(restores, { metadata: { name: "images" }, spec: { backupName: "b1", images: true } });
    expect(await controller.reconcile("default/log")).toEqual({ requeueAfterMs: 1_000 });
    const { spec } = await api.patch(restores, `failover-db-${startMs / 1000 - 60}`, { status: { phase: "Failed" } });
    expect(spec).toEqual({
      backupName: "b1",
      policy: "NodeLost",
      volumes: ["db", "log"].map((source) => ({ source, volumeName: source })),
    });
    await controller.reconcile("default/db");
    expect([...controller.writes, ...controller.events]).toEqual([
      "Warning Failover log: The node m1 is lost. Restoring the claim from the backup b1 on another node",
    ]);
  });

  test.each<[string, () => Promise<unknown>, number | undefined]>([
    ["before the longest delay", () => downFor(59), 1_000],
    ["unless every claim has opted in", () => api.patch(claims, "db", after(null)), 1_000],
    ["while a pod may be running", () => api.add(pods, podOf("old", ["db"])), 1_000],
    [
      "from a node that keeps its pods",
      () => api.patch(nodes, "m1", { metadata: { labels: { [keepPodsLabel]: "true" } } }),
      1_000,
    ],
    ["during a restore", () => addRestore("manual", ["wiki", "db"], "Pending"), 1_000],
    ["without a backup", () => api.remove(backups, "b1"), 1_000],
    ["from a ready node", () => api.patch(nodes, "m1", readiness(true)), undefined],
    ["after the claim has opted out", () => api.patch(claims, "log", after(null)), undefined],
    ["without a volume", () => api.remove(persistentVolumes, "log"), undefined],
    [
      "for another claim's volume",
      () => api.patch(persistentVolumes, "log", { spec: { claimRef: { uid: "other" } } }),
      undefined,
    ],
  ])("does not start %s", async (_, change, requeueAfterMs) => {
    const controller = await start();
    await change();
    expect([(await controller.reconcile("default/log"))?.requeueAfterMs, controller.writes]).toEqual([
      requeueAfterMs,
      [],
    ]);
  });

  test("follows the node's readiness, and times a deleted node itself", async () => {
    const controller = await start();
    await api.add(claims, claimOf("plain"));
    expect(await controller.sync()).toEqual(["default/db", "default/log"]);
    await downFor(0);
    expect(await controller.sync()).toEqual([]);
    await controller.reconcile("default/db");
    await api.patch(nodes, "m1", readiness(true));
    expect(await controller.sync()).toEqual(["default/db", "default/log"]);
    await controller.reconcile("default/db");
    await api.remove(nodes, "m1");
    for (const ms of [hourMs, 59_999, 1]) {
      expect(controller.writes).toEqual([]);
      await controller.world.advance(ms);
      await controller.reconcile("default/db");
    }
    expect(controller.writes).toEqual(["POST restores"]);
  });
});

describe("the copy check", () => {
  const addLost = () =>
    addBackup(api, "b1", { status: { sequence: 1, state: [{ location: bucket, snapshotId: "gone" }] } });

  test("replaces a lost backup, with a backoff that ends after twelve quiet hours", async () => {
    const controller = new ControllerStepper(api, backupCopyCheckController, {
      backups: (await createEngine(api)).engine,
    });
    await addLost();
    expect([await controller.reconcile(bucket), controller.writes]).toEqual([
      { requeueAfterMs: 30_000 },
      ["PATCH backups/b1/status"],
    ]);
    async function startedAfter(ms: number) {
      await controller.world.advance(ms);
      await controller.reconcile(bucket);
      for (const name of await api.names(backups)) if (name !== "b1") await api.remove(backups, name);
      return controller.writes.length;
    }
    expect(await Array.fromAsync([0, 59_999, 1, 119_999, 1], startedAfter)).toEqual([1, 0, 1, 0, 1]);
    expect(await Array.fromAsync([12 * hourMs - 1, 60_000, 12 * hourMs - 60_000, 60_000], startedAfter)).toEqual([
      1, 0, 1, 1,
    ]);
    expect(controller.events[0]).toBe(
      "Warning BackupCopyLost b1: A copy is lost, so the backup backup-20260610-120000 was started to replace it",
    );
  });

  test("follows finished backups and the readiness of nodes", async () => {
    const controller = new ControllerStepper(api, backupCopyCheckController, {
      backups: (await createEngine(api)).engine,
    });
    await addBackup(api, "b1");
    await addBackup(api, "b2", { spec: { target: testBackupTarget("nodes") }, status: { phase: "Running" } });
    expect(await controller.sync()).toEqual([bucket]);
    await controller.reconcile(bucket);
    expect(await controller.reconcile("nodes")).toBeUndefined();
    await api.add(nodes, nodeOf("m1", false));
    expect(await controller.sync()).toEqual([bucket]);
    await api.patch(nodes, "m1", { metadata: { labels: { a: "b" } } });
    expect(await controller.sync()).toEqual([]);
    await api.patch(nodes, "m1", readiness(true));
    expect(await controller.sync()).toEqual([bucket]);
  });

  test("does nothing without an engine, or while a cluster restore is pending", async () => {
    await addLost();
    const pending = { ...(await createEngine(api)).engine, isRestorePending: () => true };
    expect(await new ControllerStepper(api, backupCopyCheckController).reconcile(bucket)).toBeUndefined();
    expect(await new ControllerStepper(api, backupCopyCheckController, { backups: pending }).reconcile(bucket)).toEqual(
      { requeueAfterMs: 500 },
    );
  });
});
