/** Damaged and unreachable repositories, with the fake restic. real-restic.test.ts damages real files. */
import { afterAll, beforeAll, beforeEach, expect, test } from "bun:test";
import { backups, isBackupDamaged, restores, verificationStateOf } from "#features/backup/api/index.ts";
import { UnusableBackupError } from "#features/backup/controllers/engine.ts";
import { BackupCluster } from "./harness.ts";
import { bucket } from "./stored-backups.ts";

const pack = { type: "data", id: "ab".repeat(32) } as const;
let cluster: BackupCluster;

beforeAll(async () => {
  cluster = await BackupCluster.start("m1", "m2");
  await cluster.addVolume("db", "m1");
});
beforeEach(() => cluster.reset());
afterAll(() => cluster[Symbol.asyncDispose]());

const codes = async () => (await cluster.problems()).map(({ code }) => code);
const backupOf = (name: string) => cluster.client.get(backups, { name });

async function backUp(location = "nodes") {
  const { metadata, status } = await cluster.backUp(location);
  const repository = cluster.restic.repositories.get(`${location === "nodes" ? "node:m2" : location} m1`)!;
  return { name: metadata.name, ...status!, repository };
}

test("damage outlives its Backups, the leader and a check of another target, until a backup repairs it", async () => {
  const { name, repository } = await backUp();
  repository.readDamage = () => [pack];
  expect((await cluster.verify(name)).error).toContain(`data/ab/${pack.id}`);
  expect(await codes()).toEqual(["BackupRepositoryDamaged"]);

  await cluster.client.delete(backups, { name });
  await cluster.restartControllers();
  await cluster.verify((await backUp(bucket)).name);
  expect(await codes()).toEqual(["BackupRepositoryDamaged"]);

  expect(await backUp()).toMatchObject({ phase: "Completed", repairs: [expect.stringContaining(pack.id)] });
  expect(await codes()).toEqual([]);
});

test("the backup after a failed verification is verified", async () => {
  const { name, repository } = await backUp();
  repository.readDamage = () => [pack];
  await cluster.verify(name);
  await cluster.untilBackup((await backUp()).name, (each) => verificationStateOf(each) === "Passed");
  expect(await codes()).toEqual([]);
});

test.each([
  ["succeeds", [], "Passed"],
  ["fails elsewhere", [{ ...pack, id: "cd".repeat(32) }], "Unknown"],
] as const)("nothing is repaired if the second read %s", async (_, second, state) => {
  const { name, repository } = await backUp();
  let reads = 0;
  repository.readDamage = () => (++reads % 2 === 1 ? [{ ...pack, isMissing: true }] : second);
  await cluster.verify(name);
  expect(verificationStateOf(await backupOf(name))).toBe(state);
  expect(repository.readDamage).toBeDefined();
});

test("no pack is dropped while a restore may need it", async () => {
  const { name, repository } = await backUp();
  repository.readDamage = () => [pack];
  await cluster.verify(name);
  await cluster.client.create(restores, {
    metadata: { name: "stuck" },
    spec: { backupName: name, policy: "Missing", images: true },
  });
  expect((await backUp()).errors![0]).toContain("a restore is in progress");
});

test("backups to a repository that cannot be repaired fail until it is replaced", async () => {
  const { name, repository } = await backUp(bucket);
  Object.assign(repository, { isAppendOnly: true, readDamage: () => [{ ...pack, isMissing: true }] });
  await cluster.verify(name);
  expect((await backUp(bucket)).errors![0]).toContain(
    `rename its directory m1, and run "agent backup create --to ${bucket} --recreate"`,
  );
  expect(repository.snapshots).toHaveLength(1);

  cluster.restic.repositories.delete(`${bucket} m1`);
  expect((await cluster.backUp(bucket, { recreate: true })).status!.phase).toBe("Completed");
  await cluster.untilHealthy();
});

test("lost data fails only the backups that need it, and is reported until they are deleted", async () => {
  const affected = [await backUp(), await backUp()];
  const { name, repository } = await backUp();
  for (const snapshot of repository.snapshots.slice(0, 2)) snapshot.isIncomplete = true;
  expect((await cluster.verify(name)).error).toBeUndefined();
  expect((await cluster.listBackups()).map(isBackupDamaged)).toEqual([true, true, false]);

  for (const { name } of affected) {
    expect(await cluster.problems()).toMatchObject([{ code: "BackupDataLost", detail: expect.stringContaining(name) }]);
    await cluster.client.patch(backups, { name }, { spec: { discard: true } }, { type: "merge" });
    await cluster.until("the deletion", async () => (await cluster.listBackups())[0]!.metadata.name !== name);
  }
  expect(await codes()).toEqual([]);
});

test("an unreachable repository is unknown, is retried by the next leader, and changes no earlier result", async () => {
  const { name } = await backUp();
  for (const state of ["Unknown", "Passed"] as const) {
    cluster.unreachable.add("node:m2");
    await cluster.verify(name);
    expect([verificationStateOf(await backupOf(name)), await codes()]).toEqual([
      state,
      ["BackupVerificationIncomplete"],
    ]);

    await cluster.restartControllers();
    cluster.unreachable.clear();
    await cluster.untilHealthy();
  }
});

test("an unusable state fails its backup but not the repository, and a full disk fails neither", async () => {
  const { name } = await backUp();
  for (const [error, code] of [
    [new Error("not enough disk space"), "BackupVerificationIncomplete"],
    [new UnusableBackupError("pki/ca.key is missing"), "BackupVerificationFailed"],
  ] as const) {
    cluster.verifyState = () => Promise.reject(error);
    await cluster.verify(name);
    expect(await cluster.problems()).toMatchObject([{ code, detail: expect.stringContaining(error.message) }]);
  }
  cluster.verifyState = async () => ["the image a"];
  expect([(await cluster.verify(name)).omissions, await codes()]).toEqual([["the image a"], []]);
});

const volumes = [{ source: "db", volumeName: "db" }];
const lostFiles = ["a", "b"].map((name) => `default/db lacks "${name}", which is damaged in the backup`);

test("a host path is restored partially only on request", async () => {
  const { name: backupName, repository } = await backUp();
  repository.snapshots[0]!.isIncomplete = true;
  const spec = { backupName, hostPath: { source: "db", path: "/srv/out" } };
  expect((await cluster.restore(spec)).status!.error).toContain("--node m1 --path /srv/out --partial");
  expect(await codes()).toContain("BackupDataLost");
  expect((await cluster.restore({ ...spec, partial: true })).status!.warnings).toEqual(lostFiles);
  expect(cluster.files.get("m1:/srv/out")).toBe("part of db v1");
});

test("a partial restore prefers an intact copy", async () => {
  await cluster.addNode("m3");
  const { name: backupName, repository } = await backUp();
  repository.snapshots[0]!.isIncomplete = true;
  expect((await cluster.restore({ backupName, volumes, partial: true })).status!.warnings).toBeUndefined();
  expect(await cluster.readVolume("db")).toEqual(["m1", "db v1"]);
});

test("after a disaster, a partial restore ends the automatic restore that damage has blocked", async () => {
  const { name: backupName, repository } = await backUp(bucket);
  repository.snapshots[0]!.isIncomplete = true;
  cluster.files.clear();
  const automatic = cluster.restore({ backupName, volumes, policy: "Missing" });
  expect((await cluster.untilProblem("RestoreDataDamaged")).command).toBe(
    `agent volume restore default/db --backup ${backupName} --partial`,
  );

  expect((await cluster.restore({ backupName, volumes, partial: true })).status!.warnings).toEqual(lostFiles);
  expect([(await automatic).status!.phase, await cluster.readVolume("db")]).toEqual([
    "Succeeded",
    ["m1", "part of db v1"],
  ]);
});
