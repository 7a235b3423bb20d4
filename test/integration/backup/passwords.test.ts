/** Backups before, during and after the replacement of their password. */
import { expect, test } from "bun:test";
import { backups, isBackupFinished } from "#features/backup/api/index.ts";
import { replaceBackupPassword } from "#features/backup/cli/replace-password.ts";
import { BackupCluster } from "./harness.ts";

test("a backup waits for the new password, and older backups are still checked, restored and deleted", async () => {
  await using cluster = await BackupCluster.start("m1", "m2");
  const { client, restic } = cluster;
  const snapshotCounts = () =>
    Object.fromEntries([...restic.repositories].map(([key, each]) => [key, each.snapshots.length]));
  await cluster.addVolume("db", "m1");
  const old = (await cluster.backUp()).metadata.name;
  const before = snapshotCounts();

  let checks = 0;
  cluster.isPasswordExposed = () => ++checks > 0;
  cluster.files.set("m1/db", "db v2");
  const name = await cluster.beginBackup();
  await cluster.until("the backup is held", async () => checks > 2, 2_000);
  expect((await client.get(backups, { name })).status).toBeUndefined();
  const password = await replaceBackupPassword(client, "0123abcd");
  expect(await replaceBackupPassword(client, "0123abcd")).toBe(password);
  cluster.isPasswordExposed = () => false;
  const { status } = await cluster.untilBackup(name, isBackupFinished, 2_000);
  expect(status).toMatchObject({ phase: "Completed", passwordGeneration: "0123abcd" });
  expect(snapshotCounts()).toMatchObject({ ...before, "node:m2 m1.0123abcd": 1 });

  await cluster.restore({ backupName: old, policy: "Always", volumes: [{ source: "db", volumeName: "db" }] });
  expect(await cluster.readVolume("db")).toEqual(["m1", "db v1"]);

  restic.repositories.delete("node:m2 m1");
  await cluster.untilBackup(old, (backup) => backup.status!.lostCopies?.length === 1, 10_000);
  expect((await client.get(backups, { name })).status!.lostCopies ?? []).toEqual([]);

  await client.patch(backups, { name: old }, { spec: { discard: true } }, { type: "merge" });
  await cluster.until("the old backup is deleted", async () => snapshotCounts()["node:m2 _cluster"] === 0);
  expect(snapshotCounts()["node:m2 _cluster.0123abcd"]).toBeGreaterThan(0);
});

test("the first backup with a new password is not written to the mount point of a missing disk", async () => {
  await using cluster = await BackupCluster.start("m1", "m2");
  const { repositories } = cluster.restic;
  const disk = "node:m2:/mnt/disk";
  await cluster.backUp(disk);
  await replaceBackupPassword(cluster.client, "0123abcd");
  const mounted = [...repositories];
  cluster.wipe(disk);
  expect((await cluster.backUp(disk)).status!.errors!.join()).toContain("--recreate");
  for (const entry of mounted) repositories.set(...entry);
  expect((await cluster.backUp(disk)).status!.phase).toBe("Completed");
});
