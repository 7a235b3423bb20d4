/** The cluster checks its backup records against the copies in the targets, and against the current time. */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import {
  backups,
  backupSchedules,
  isBackupFinished,
  latestVolumeCopies,
  backupStateOf,
} from "#features/backup/api/index.ts";
import { BackupCluster, volumeCopyLocations, testBackupTarget } from "./harness.ts";

const directory = "node:m2:/srv/backups";
const bucket = "s3:https://s3.example/backups";
const dayMs = 24 * 3_600_000;
let cluster: BackupCluster;

beforeAll(async () => {
  cluster = await BackupCluster.start("m1", "m2", "m3");
  await cluster.addVolume("db", "m1");
});

afterEach(() => cluster.reset());

afterAll(() => cluster[Symbol.asyncDispose]());

const states = async () => (await cluster.listBackups()).map(backupStateOf);
const untilStates = (...wanted: string[]) =>
  cluster.until(wanted.join(), async () => (await states()).join() === wanted.join(), 5_000);

describe("a lost backup copy", () => {
  test("on a node is reported, and recreated", async () => {
    await cluster.backUp();
    await cluster.listBackups();
    // Block the replacement until the problem has been observed.
    cluster.refuses = (_nodeName, route) => route === "save";
    cluster.wipe("node:m3");
    expect(await cluster.untilProblem("BackupCopyLost", 3_000)).toMatchObject({
      severity: "warning",
      parameters: { locations: "node:m3" },
    });
    cluster.refuses = () => false;
    await untilStates("CopyLost", "Completed");
    expect(volumeCopyLocations((await cluster.listBackups())[1]!)).toEqual({ "default/db": ["node:m2", "node:m3"] });
    expect(await cluster.problems()).toEqual([]);
  });

  test("in S3 is recreated, and an idle cluster rarely runs restic and writes nothing", async () => {
    const { metadata } = await cluster.backUp(bucket);
    await cluster.listBackups();
    const startMs = cluster.clock.monotonicMs();
    const { runs } = cluster.restic;
    await cluster.until("four checks have run", async () => cluster.restic.runs >= runs + 4, 20_000);
    expect(cluster.clock.monotonicMs() - startMs).toBeGreaterThanOrEqual(8 * 60_000);
    expect((await cluster.listBackups())[0]!.metadata.resourceVersion).toBe(metadata.resourceVersion);

    cluster.wipe(bucket);
    await untilStates("Lost", "Completed");
    expect(await cluster.problems()).toEqual([]);
  });

  test("in a directory is reported as a problem until its disk returns, or until the user starts over", async () => {
    await cluster.backUp(directory);
    const disk = new Map(cluster.restic.repositories);
    cluster.wipe(directory);
    expect(await cluster.untilProblem("BackupCopyLost")).toMatchObject({
      severity: "critical",
      command: `agent backup create --to ${directory} --recreate`,
    });
    expect(latestVolumeCopies(await cluster.listBackups()).size).toBe(0);
    for (const [key, repository] of disk) cluster.restic.repositories.set(key, repository);
    await cluster.untilHealthy();
    expect(await states()).toEqual(["Completed"]);

    cluster.wipe(directory);
    expect((await cluster.backUp(directory)).status!.errors![0]).toContain("is gone; make it available");
    expect((await cluster.backUp(directory, { recreate: true })).status!.phase).toBe("Completed");
    await cluster.untilHealthy();
    expect(await states()).toEqual(["Lost", "Failed", "Completed"]);
  });

  test("is made up for by one new backup, even after the newest backup was deleted", async () => {
    await cluster.backUp(directory);
    const { metadata } = await cluster.backUp(directory);
    cluster.wipe(directory);
    await untilStates("Lost", "Lost");
    await cluster.client.delete(backups, { name: metadata.name });
    expect((await cluster.backUp(directory, { recreate: true })).status!.phase).toBe("Completed");
    expect(await cluster.problems()).toEqual([]);
  });

  test("on a deleted node is recreated at once, and once more when the node is back", async () => {
    await cluster.backUp();
    await cluster.listBackups();
    await cluster.client.delete(resourceReferences.nodes, { name: "m3" });
    await untilStates("CopyLost", "Completed");
    expect(volumeCopyLocations((await cluster.listBackups())[1]!)).toEqual({ "default/db": ["node:m2"] });
    await cluster.addNode("m3");
    await untilStates("Completed", "Completed", "Completed");
    expect(volumeCopyLocations((await cluster.listBackups())[2]!)).toEqual({ "default/db": ["node:m2", "node:m3"] });
  });
});

describe("after every other node has left, backups to nodes are one problem", () => {
  const peers = ["m2", "m3"];
  const codes = async () => (await cluster.problems()).map(({ code }) => code);

  beforeEach(async () => {
    await cluster.backUp();
    await cluster.listBackups();
    await Promise.all(peers.map((name) => cluster.client.delete(resourceReferences.nodes, { name })));
    await cluster.untilProblem("BackupPeerMissing", 3_000);
  });

  afterEach(async () => {
    const { items } = await cluster.client.list(resourceReferences.nodes, {});
    for (const name of peers) if (items.every(({ metadata }) => metadata.name !== name)) await cluster.addNode(name);
  });

  test("until a node joins", async () => {
    expect(await codes()).toEqual(["BackupPeerMissing"]);
    await cluster.addNode("m2");
    await cluster.untilHealthy();
  });

  test("even if a verification finds that their copies are gone", async () => {
    const [backup] = await cluster.listBackups();
    expect((await cluster.verify(backup!.metadata.name)).error).toContain("its node has left the cluster");
    expect(await codes()).toEqual(["BackupPeerMissing"]);
    await cluster.addNode("m2");
    await cluster.untilHealthy();
  });

  test("until another target has a backup, and the schedule has moved", async () => {
    const spec = { schedule: "@every 24h", target: testBackupTarget("nodes") };
    await cluster.client.create(backupSchedules, { metadata: { name: "daily" }, spec });
    await cluster.backUp(bucket);
    expect(await codes()).toEqual(["BackupPeerMissing"]);
    const patch = { spec: { target: testBackupTarget(bucket) } };
    await cluster.client.patch(backupSchedules, { name: "daily" }, patch, { type: "merge" });
    await cluster.untilHealthy();
  });
});

test.each([directory, bucket])(
  "unverifiable backup copies in %s are reported until a check succeeds",
  async (location) => {
    await cluster.backUp(location);
    cluster.unreachable.add(location);
    cluster.refuses = (nodeName) => nodeName === "m2";
    expect((await cluster.untilProblem("BackupCopyUnchecked")).detail).toContain("connection refused");
    cluster.unreachable.clear();
    cluster.refuses = () => false;
    await cluster.untilHealthy(30_000);
    expect(await states()).toEqual(["Completed"]);
  },
);

test("missing data files trigger a repository verification", async () => {
  const name = (await cluster.backUp(directory)).metadata.name;
  const repository = cluster.restic.repositories.get(`${directory} m1`)!;
  repository.dataFileCount = 1_000;
  const loseFile = () => (repository.dataFileCount -= 1);
  await cluster.untilBackup(name, ({ status }) => loseFile() && status!.verification, 10_000);
});

test("a backup that was made while the clock was ahead is reported, and does not affect later backups", async () => {
  cluster.clock.errorMs = 30 * dayMs;
  const spec = { schedule: "@every 24h", target: testBackupTarget(directory) };
  await cluster.client.create(backupSchedules, { metadata: { name: "daily" }, spec });
  const ahead = await cluster.until("the first backup is verified", async () =>
    (await cluster.listBackups()).find(({ status }) => status?.verification),
  );
  cluster.clock.errorMs = 0;
  await cluster.restartControllers();
  expect((await cluster.untilProblem("BackupDatedInFuture", 0)).object.name).toBe(ahead.metadata.name);
  await cluster.until(
    "the schedule counts from now",
    async () => {
      const { status } = await cluster.client.get(backupSchedules, { name: "daily" });
      return Date.parse(status!.lastScheduleTime!) <= cluster.clock.now();
    },
    0,
  );
  expect((await cluster.listBackups()).length).toBe(1);

  cluster.files.set("m1/db", "db v2");
  const later = await cluster.backUp(directory);
  expect(latestVolumeCopies(await cluster.listBackups()).get("db")!.backup.metadata.name).toBe(later.metadata.name);
  const { snapshots } = cluster.restic.repositories.get(`${directory} _cluster`)!;
  expect(snapshots.flatMap(({ tags }) => tags!.filter((tag) => tag.startsWith("sequence=")))).toEqual([
    "sequence=1",
    "sequence=2",
  ]);

  cluster.unreachable.add(directory);
  await cluster.untilBackup(await cluster.beginBackup(directory), isBackupFinished);
  expect((await cluster.problems()).map(({ code }) => code)).toContain("BackupFailed");
  cluster.unreachable.clear();
  await cluster.backUp(directory);
  await cluster.client.patch(backups, { name: ahead.metadata.name }, { spec: { discard: true } }, { type: "merge" });
  await cluster.untilHealthy();
});
