import { describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { backupRules, backups, backupSchedules, newBackupRule, restores } from "#features/backup/api/index.ts";
import { backupController } from "#features/backup/controllers/backup/controller.ts";
import { backupScheduleController } from "#features/backup/controllers/schedule/controller.ts";
import { SharedApiServer, ControllerStepper } from "../controllers/stepper.ts";
import { type FixtureOverrides, nodeOf, volumeOf } from "../controllers/storage-objects.ts";
import { testBackupTarget } from "./harness.ts";
import { addBackup, bucket, createEngine, hourMs, hoursAgo, savedVolume } from "./stored-backups.ts";

const api = new SharedApiServer();
const { nodes, persistentVolumes, secrets } = resourceReferences;

describe("a schedule that keeps one backup", () => {
  const addMade = (name: string, hours: number, { spec, status }: FixtureOverrides = {}) =>
    addBackup(api, name, {
      spec: { scheduleName: "daily", ...spec },
      status: { startTime: hoursAgo(hours), completionTime: hoursAgo(hours), ...status },
    });
  const discarded = async () =>
    (await api.client.list(backups, {})).items.filter(({ spec }) => spec.discard).map(({ metadata }) => metadata.name);

  async function start(spec: object = {}) {
    const keep = { last: 1, daily: 0, weekly: 0, monthly: 0 };
    await api.add(backupSchedules, {
      metadata: { name: "daily" },
      spec: { schedule: "0 3 * * *", target: testBackupTarget(bucket), keep, ...spec },
    });
    return new ControllerStepper(api, backupScheduleController);
  }

  test("deletes neither manual backups, other schedules' backups, nor backups in its former location", async () => {
    await addMade("new", 1);
    await addMade("old", 2);
    await addMade("manual", 3, { spec: { scheduleName: undefined } });
    await addMade("weekly", 4, { spec: { scheduleName: "weekly" } });
    await addMade("elsewhere", 5, { spec: { target: testBackupTarget("nodes") } });
    const controller = await start();
    expect(await controller.sync()).toEqual(["daily", "weekly"]);
    await controller.reconcile("daily");
    expect(await discarded()).toEqual(["old"]);
  });

  test("keeps a backup until the restore that reads it has finished", async () => {
    await addMade("new", 1);
    for (const phase of [undefined, "Pending", "Restoring", "Succeeded", "Failed"] as const) {
      const backupName = phase?.toLowerCase() ?? "unseen";
      await addMade(backupName, 2);
      const metadata = { name: `from-${backupName}` };
      await api.add(restores, { metadata, spec: { backupName, images: true }, status: phase && { phase } });
    }
    await (await start()).settle();
    expect(await discarded()).toEqual(["failed", "succeeded"]);
  });

  test("keeps the last copy of an existing volume and of an included host path", async () => {
    await api.add(persistentVolumes, volumeOf("data"));
    await api.add(backupRules, newBackupRule({ source: "m1:/in", action: "Include" }));
    await api.add(backupRules, newBackupRule({ source: "m1:/out", action: "Exclude" }));
    await addMade("new", 1);
    const sources = { existing: "data", deleted: "gone", included: "m1:/in", excluded: "m1:/out" };
    for (const [name, source] of Object.entries(sources))
      await addMade(name, 2, { status: { volumes: [savedVolume(source)] } });
    await (await start()).settle();
    expect(await discarded()).toEqual(["deleted", "excluded"]);
  });

  test("keeps a backup that is concurrently detached from the schedule", async () => {
    await addMade("new", 1);
    await addMade("old", 2);
    const controller = await start();
    controller.intercept = (line) =>
      line === "PATCH backups/old" && api.patch(backups, "old", { spec: { scheduleName: null } });
    await controller.settle();
    expect(await discarded()).toEqual([]);
  });

  test("creates its first backup immediately, and waits to observe its own status update", async () => {
    const controller = await start({ schedule: "5 * * * *" });
    expect(await controller.reconcile("daily")).toEqual({ requeueAfterMs: 5 * 60_000 });
    const { spec } = await api.get(backups, "daily-20260610-120000");
    expect(spec).toMatchObject({ scheduleName: "daily", target: testBackupTarget(bucket) });
    expect(await controller.reconcileStale("daily")).toEqual({ requeueAfterMs: 100 });
    expect(await controller.settle()).toEqual([]);
  });

  test("requests a verification, and reports its times", async () => {
    await addMade("new", 1);
    const controller = await start();
    expect(await controller.reconcile("daily")).toEqual({ requeueAfterMs: hourMs / 2 });
    expect(controller.writes).toEqual(["PATCH backups/new", "PUT backupschedules/daily/status"]);
    expect((await api.get(backups, "new")).spec.verificationRequest).toBe(hoursAgo(0));
    expect((await api.get(backupSchedules, "daily")).status).toEqual({
      lastScheduleTime: hoursAgo(1),
      lastSuccessfulTime: hoursAgo(1),
      nextScheduleTime: "2026-06-11T03:00:00Z",
      overdueTime: "2026-06-11T03:10:00Z",
    });
  });

  test("warns as soon as a backup is overdue", async () => {
    const controller = await start();
    await controller.world.advance(24 * hourMs - 1);
    expect(await controller.reconcile("daily")).toEqual({ requeueAfterMs: 1 });
    expect(controller.events).toEqual([]);
    await controller.world.advance(1);
    expect(await controller.reconcile("daily")).toEqual({ requeueAfterMs: hourMs / 2 });
    expect(controller.events).toEqual([
      "Warning BackupOverdue daily: A backup is overdue. Last successful backup: never",
    ]);
  });

  test("nothing is created or deleted while a cluster restore is pending", async () => {
    await start();
    await addMade("old", 50, { spec: { discard: true } });
    const options = { backups: { ...(await createEngine(api)).engine, isRestorePending: () => true } };
    expect(await new ControllerStepper(api, backupScheduleController, options).reconcile("daily")).toEqual({
      requeueAfterMs: 500,
    });
    expect(await new ControllerStepper(api, backupController, options).reconcile(bucket)).toEqual({
      requeueAfterMs: 500,
    });
    expect(await api.names(backups)).toEqual(["old"]);
  });
});

/** `pruned` records the snapshot IDs that were forgotten before each prune, and `checked` the label of each checked repository. */
async function startBackupController() {
  const { engine, restic, store } = await createEngine(api);
  const pruned: (readonly string[])[] = [];
  let forgotten: readonly string[] = [];
  const checked: string[] = [];
  const open: typeof restic.open = (repository) => ({
    ...restic.open(repository),
    async forget(ids) {
      forgotten = ids;
    },
    prune: async () => void pruned.push(forgotten),
    async check() {
      checked.push(repository.label);
      return { files: [], lacksBlobs: false };
    },
  });
  const controller = new ControllerStepper(api, backupController, { backups: { ...engine, restic: { open } } });
  return { controller, store, pruned, checked };
}

/** The status of a backup whose store snapshot has the ID `a`. */
const storedIn = (...locations: string[]) => ({
  repositories: locations.map((location) => ({ location, name: "_cluster", keyDigest: "key" })),
  state: locations.map((location) => ({ location, snapshotId: "a" })),
});
const repository = `${bucket} _cluster`;
const label = `the repository _cluster in ${bucket}`;
const noSecret = 'the Secret kube-system/backup does not exist, or has no key "password"';
const removeSecret = () => api.client.delete(secrets, { namespace: "kube-system", name: "backup" });
const statusOf = async (name: string) => (await api.get(backups, name)).status!;

describe("discarding a backup", () => {
  const addDiscarded = (name: string, status: object = storedIn(bucket)) =>
    addBackup(api, name, { spec: { discard: true }, status });

  test("deletes only its own snapshots, and then the object", async () => {
    const { controller, store, pruned } = await startBackupController();
    const old = await addDiscarded("old");
    const kept = await addBackup(api, "kept", { status: storedIn(bucket) });
    await addBackup(api, "elsewhere", { spec: { discard: true, target: testBackupTarget("nodes") } });
    store(
      repository,
      { id: "a", tags: [`uid=${kept.metadata.uid}`] },
      { id: "b", tags: ["state", `uid=${old.metadata.uid}`] },
      { id: "untagged" },
    );
    expect(await controller.sync()).toEqual(["nodes", bucket]);
    expect(await controller.reconcile(bucket)).toEqual({ requeueAfterMs: 0 });
    expect(pruned).toEqual([["b"]]);
    expect(await api.names(backups)).toEqual(["elsewhere", "kept"]);
    expect(await controller.reconcile(bucket)).toBeUndefined();
    expect(controller.events).toEqual([]);
  });

  test.each([
    [{ phase: "Completed" }, 0],
    [{ phase: "Failed" }, 1],
    [{ discardError: "no space" }, 1],
  ])("with %j and no snapshots prunes the repository %d times", async (status, count) => {
    const { controller, store, pruned } = await startBackupController();
    store(repository);
    await addDiscarded("complete");
    await addDiscarded("old", { ...storedIn(bucket), ...status });
    await controller.settle();
    expect(pruned).toHaveLength(count);
  });

  test("that never started needs no credentials", async () => {
    const { controller } = await startBackupController();
    await removeSecret();
    await api.add(backups, { metadata: { name: "old" }, spec: { target: testBackupTarget(bucket), discard: true } });
    expect(await controller.settle()).toEqual(["DELETE backups/old"]);
  });

  test.each([
    ["a bucket succeeds", bucket, []],
    ["a deleted node succeeds", "node:gone:/disk", []],
    ["a directory fails, because its disk may be unmounted", "node:leader:/disk", ["old"]],
  ])("whose repository is missing from %s", async (_, location, left) => {
    const { controller } = await startBackupController();
    await api.add(nodes, nodeOf("leader"));
    await addDiscarded("old", storedIn(location));
    await controller.settle();
    expect(await api.names(backups)).toEqual(left);
  });

  test("fails only for the backups that have data in the failing repository", async () => {
    const { controller, store } = await startBackupController();
    store(repository).passwords.clear();
    await addDiscarded("both", storedIn(bucket, "s3:other"));
    await addDiscarded("other", storedIn("s3:other"));
    await addDiscarded("empty", { ...storedIn(bucket), state: [] });
    await controller.settle();
    expect(await api.names(backups)).toEqual(["both"]);
  });

  test("is retried a minute after a failure, which does not delay other backups", async () => {
    const { controller } = await startBackupController();
    await removeSecret();
    await addDiscarded("old");
    await controller.reconcile(bucket);
    expect((await statusOf("old")).discardError).toBe(noSecret);
    expect(controller.events).toEqual([`Warning BackupNotDeleted old: ${noSecret}`]);

    await createEngine(api);
    await controller.world.advance(59_999);
    await api.add(backups, { metadata: { name: "next" }, spec: { target: testBackupTarget(bucket), discard: true } });
    expect(await controller.settle()).toEqual(["DELETE backups/next"]);
    expect(await controller.reconcile(bucket)).toEqual({ requeueAfterMs: 1 });
    await controller.world.advance(1);
    await controller.reconcile(bucket);
    expect(await api.names(backups)).toEqual([]);
  });

  test("records nothing after the server has lost its leadership", async () => {
    const { controller } = await startBackupController();
    await addDiscarded("old");
    controller.parts.stop!();
    await expect(controller.reconcile(bucket)).rejects.toThrow("the server is no longer the leader");
    expect(controller.writes).toEqual([]);
  });

  test("does nothing on a server without a backup engine", async () => {
    await addDiscarded("old", {});
    expect(await new ControllerStepper(api, backupController).settle()).toEqual([]);
  });
});

describe("a verification", () => {
  const requested = { verificationRequest: "now" };
  const failedRepositories = [{ location: bucket, name: "_cluster" }];
  const replaced = `${label} has a different key than in earlier backups, so someone has replaced it`;

  test("reads the repository once, and replaces the previous result", async () => {
    const { controller, store, checked } = await startBackupController();
    store(repository, { id: "other" }, { id: "a-in-full" });
    const verification = {
      request: "before",
      sequence: 4,
      error: "damaged",
      keyMismatchError: "yes",
      failedRepositories,
    };
    await addBackup(api, "b", { spec: requested, status: { ...storedIn(bucket), verification } });
    await controller.settle();
    expect((await statusOf("b")).verification).toEqual({
      request: "now",
      sequence: 5,
      time: hoursAgo(0),
      failedRepositories: [],
    });
    expect([checked, controller.events]).toEqual([[label], []]);
  });

  test.each([
    ["a missing snapshot", "Completed", "key", { error: `${label} is missing the snapshot a` }],
    [
      "a replaced repository",
      "Failed",
      "other",
      { error: `the backup failed; ${replaced}`, keyMismatchError: replaced },
    ],
  ])("reports %s", async (_, phase, keyDigest, result) => {
    const { controller, store } = await startBackupController();
    store(repository, { id: "other" }).keyDigest = keyDigest;
    await addBackup(api, "b", { spec: requested, status: { ...storedIn(bucket), phase } });
    await controller.settle();
    expect((await statusOf("b")).verification).toEqual({
      request: "now",
      sequence: 1,
      time: hoursAgo(0),
      failedRepositories,
      ...result,
    });
    expect(controller.events).toEqual([`Warning BackupVerificationFailed b: ${result.error}`]);
  });

  test("marks no repository as failed if the credentials are missing", async () => {
    const { controller } = await startBackupController();
    await removeSecret();
    await addBackup(api, "b", { spec: requested, status: storedIn(bucket) });
    await controller.settle();
    expect((await statusOf("b")).verification).toEqual({
      request: "now",
      uncheckedRepositories: [{ location: bucket, name: "_cluster", error: noSecret }],
    });
  });

  test("is canceled when its backup is discarded", async () => {
    const { controller } = await startBackupController();
    await addBackup(api, "b", { spec: requested, status: storedIn(bucket) });
    controller.intercept = (line) =>
      line === "GET secrets/backup" &&
      api.patch(backups, "b", { spec: { discard: true } }).then(() => controller.sync());
    await expect(controller.reconcile(bucket)).rejects.toThrow("the operation was canceled");
    expect(controller.writes).toEqual([]);
  });
});

describe("an unfinished backup", () => {
  test("fails after eight interruptions, oldest first", async () => {
    const { controller } = await startBackupController();
    await addBackup(api, "a", { status: { phase: "Running", attempts: 8, sequence: 2 } });
    await addBackup(api, "b", { status: { phase: "Running", attempts: 8, sequence: 1, message: "saving" } });
    await controller.reconcile(bucket);
    const error = "the backup was interrupted 8 times";
    expect(await statusOf("b")).toEqual({
      phase: "Failed",
      attempts: 8,
      sequence: 1,
      errors: [error],
      completionTime: hoursAgo(0),
    });
    expect(controller.events).toEqual([`Warning BackupFailed b: ${error}`]);
  });

  test("is numbered after the backups of all locations", async () => {
    const { controller } = await startBackupController();
    await addBackup(api, "a", { spec: { target: testBackupTarget("nodes") }, status: { sequence: 6 } });
    await api.add(backups, { metadata: { name: "b" }, spec: { target: testBackupTarget(bucket) } });
    await controller.reconcile(bucket);
    expect(await statusOf("b")).toMatchObject({ phase: "Completed", sequence: 7 });
    expect(controller.events).toEqual([]);
  });
});
