/** A backup that leaves out undecided data is usable, but is never shown as complete. */
import { expect, test } from "bun:test";
import {
  backupRules,
  backupSchedules,
  backupStateOf,
  isBackupFinished,
  newBackupRule,
} from "#features/backup/api/index.ts";
import { backupMetrics } from "#features/backup/app/metrics.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { BackupCluster, testBackupTarget } from "./harness.ts";

const bucket = "s3:https://s3.example/backups";

test("a schedule's backup that leaves out undecided data is incomplete, but is neither retried nor overdue", async () => {
  await using cluster = await BackupCluster.start("m1");
  const { client, clock } = cluster;
  await cluster.addVolume("db", "m1");
  await cluster.addClaim("share", { nfs: { server: "nas", path: "/share" } });
  const spec = { schedule: "@every 24h", target: testBackupTarget(bucket) };
  await client.create(backupSchedules, { metadata: { name: "default" }, spec });
  const backup = await cluster.until(
    "the first backup",
    async () => (await cluster.listBackups()).find(isBackupFinished),
    0,
  );
  expect([backup.status!.phase, backupStateOf(backup)]).toEqual(["PartiallyFailed", "Incomplete"]);
  const metrics = () => backupMetrics(createSystemWorld({ level: "error" }), { client });
  expect(await metrics()).toContain(`kubun_backup_last_success_timestamp_seconds{location="${bucket}"} 0\n`);
  expect(await metrics()).toContain(`kubun_backup_incomplete{location="${bucket}"} 1\n`);
  expect(await metrics()).toContain(`kubun_backup_failed{location="${bucket}"} 0\n`);

  const { nextScheduleTime, overdueTime } = await cluster.until(
    "the schedule counts the backup",
    async () => {
      const { status } = await client.get(backupSchedules, { name: "default" });
      return status?.lastSuccessfulTime !== undefined && status;
    },
    0,
  );
  expect(Date.parse(nextScheduleTime!) - clock.now()).toBeGreaterThan(23 * 3_600_000);
  expect(overdueTime! > nextScheduleTime!).toBe(true);
  expect((await cluster.problems()).map(({ code }) => code)).toEqual(["VolumeNotInBackup"]);

  cluster.files.set("m1/db", "damaged");
  await cluster.restore({ backupName: backup.metadata.name, volumes: [{ source: "db", volumeName: "db" }] });
  expect(await cluster.readVolume("db")).toEqual(["m1", "db v1"]);

  await client.create(backupRules, newBackupRule({ source: "default/share", action: "Exclude" }));
  expect(backupStateOf(await cluster.backUp(bucket))).toBe("Completed");
  await cluster.until(
    "the metric clears",
    async () => (await metrics()).includes(`incomplete{location="${bucket}"} 0`),
    0,
  );
});
