/** A repository host disappears while restic is using it. restic itself would keep waiting for minutes. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import {
  backupRules,
  backups,
  backupSchedules,
  isBackupFinished,
  isBackupLost,
  newBackupRule,
} from "#features/backup/api/index.ts";
import { BackupCluster, testBackupTarget, volumeCopyLocations } from "./harness.ts";

let cluster: BackupCluster;

beforeEach(async () => {
  cluster = await BackupCluster.start("m1", "m2", "m3");
  for (const name of ["db", "wiki"]) await cluster.addVolume(name, "m1");
});

afterEach(() => cluster[Symbol.asyncDispose]());

/** m2 stops responding as soon as restic uses a repository whose label ends like this. */
function loseHostAt(labelEnd: string): void {
  cluster.hangs = (label) => label.endsWith(labelEnd);
  cluster.refuses = (nodeName) => nodeName === "m2" && cluster.hung.length > 0;
}

test("a backup completes its other copies when a repository host leaves", async () => {
  cluster.hangs = (label) => label.endsWith("node:m2");
  const name = await cluster.beginBackup();
  await cluster.until("the leader and the node write to m2", async () => cluster.hung.length >= 2, 0);
  await cluster.client.delete(resourceReferences.nodes, { name: "m2" });
  cluster.refuses = (nodeName) => nodeName === "m2";
  const backup = await cluster.untilBackup(name, isBackupFinished);
  expect(volumeCopyLocations(backup)).toEqual({ "default/db": ["node:m3"], "default/wiki": ["node:m3"] });
  expect(backup.status).toMatchObject({
    phase: "PartiallyFailed",
    errors: ["the repository host m2 is no longer in the cluster"],
    state: [{ location: "node:m3" }],
  });
});

test("a backup stops waiting for a silent repository host", async () => {
  loseHostAt("_cluster in node:m2");
  const { status } = await cluster.backUp();
  expect(status).toMatchObject({ phase: "PartiallyFailed", state: [{ location: "node:m3" }] });
  expect(status!.errors!.join()).toContain("the node m2 is not responding");
});

test("a restore falls back to the second copy when the first host goes silent", async () => {
  const { metadata } = await cluster.backUp();
  cluster.files.set("m1/db", "damaged");
  loseHostAt("node:m2");
  const { status } = await cluster.restore({
    backupName: metadata.name,
    volumes: [{ source: "db", volumeName: "db" }],
  });
  expect([status!.phase, cluster.hung]).toEqual(["Succeeded", ["the repository m1 in node:m2"]]);
  expect(await cluster.readVolume("db")).toEqual(["m1", "db v1"]);
});

test("a host path restore falls back to the second copy when the first host goes silent", async () => {
  const source = "m1:/srv/shop";
  cluster.files.set(source, "shop v1");
  await cluster.client.create(backupRules, newBackupRule({ source, action: "Include" }));
  const { metadata } = await cluster.backUp();
  cluster.files.set(source, "damaged");
  loseHostAt("node:m2");
  const { status } = await cluster.restore({ backupName: metadata.name, hostPath: { source, path: "/srv/shop" } });
  expect([status!.phase, cluster.hung]).toEqual(["Succeeded", ["the repository m1 in node:m2"]]);
  expect(cluster.files.get(source)).toBe("shop v1");
});

test("a verification stops waiting for a silent repository host", async () => {
  const name = (await cluster.backUp()).metadata.name;
  loseHostAt("node:m2");
  await cluster.client.patch(backups, { name }, { spec: { verificationRequest: "1" } }, { type: "merge" });
  const { status } = await cluster.untilBackup(name, (each) => each.status!.verification);
  expect(status!.verification!.uncheckedRepositories![0]!.error).toContain("the node m2 is not responding");
  expect(status!.verification!.uncheckedRepositories!.map(({ location }) => location)).toEqual(["node:m2", "node:m2"]);
});

test("after the node with the backup directory has left, status names a target that exists", async () => {
  const { client } = cluster;
  const location = "node:m2:/mnt/my disk";
  const spec = { schedule: "@yearly", target: testBackupTarget(location) };
  await client.create(backupSchedules, { metadata: { name: "default" }, spec });
  await cluster.until("the first backup", async () => (await cluster.listBackups()).some(isBackupFinished), 0);
  await client.delete(resourceReferences.nodes, { name: "m2" });
  cluster.refuses = (nodeName) => nodeName === "m2";
  await cluster.until("its loss is known", async () => (await cluster.listBackups()).some(isBackupLost), 10_000);
  expect((await cluster.backUp(location)).status!.phase).toBe("Failed");
  const advice = async () => (await cluster.problems()).map(({ code, command }) => `${code}: ${command}`);
  expect(await advice()).toEqual(["BackupHostRemoved: agent backup schedule --name default --to nodes"]);

  await client.delete(backupSchedules, { name: "default" });
  expect(await advice()).toEqual(["BackupHostRemoved: agent backup create --to nodes"]);
  await client.delete(resourceReferences.nodes, { name: "m3" });
  expect(await advice()).toEqual(["BackupHostRemoved: agent backup create --to 'node:m1:/mnt/my disk'"]);
  await cluster.backUp("node:m1:/mnt/my disk");
  expect(await advice()).toEqual([]);
});
