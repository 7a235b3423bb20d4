/** A volume that loses its data between two backups. e2e/backup/one-node.test.ts runs the printed remedies. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { backupRules, backups, newBackupRule } from "#features/backup/api/index.ts";
import { BackupCluster } from "./harness.ts";
import { bucket } from "./stored-backups.ts";

test("emptied volumes are reported across backups and targets, until each is refilled, excluded or rebound", async () => {
  await using cluster = await BackupCluster.start("m1", "m2");
  const { client, files } = cluster;
  const commands = async () => (await cluster.problems()).map(({ command }) => command).toSorted();
  for (const name of ["db", "logs", "rebound", "intact"]) await cluster.addVolume(name, "m1");
  await client.create(backupRules, newBackupRule({ source: "m1:/srv", action: "Include" }));
  files.set("m1:/srv", "pictures");
  await cluster.backUp();
  expect(await commands()).toEqual([]);

  for (const path of ["m1/db", "m1/logs", "m1/rebound", "m1:/srv"]) files.set(path, "");
  const first = await cluster.backUp();
  await cluster.backUp(bucket);
  await client.delete(backups, { name: first.metadata.name });
  await cluster.backUp();
  const restoreOf = (source: string) => `agent volume restore ${source} --backup b1`;
  expect(await commands()).toEqual(["default/db", "default/logs", "default/rebound", "m1:/srv"].map(restoreOf));

  await client.create(backupRules, newBackupRule({ source: "default/logs", action: "Exclude" }));
  const rebound = { spec: { claimRef: { uid: "another" } } };
  await client.patch(resourceReferences.persistentVolumes, { name: "rebound" }, rebound, { type: "merge" });
  expect(await commands()).toEqual(["default/db", "m1:/srv"].map(restoreOf));

  files.set("m1/db", "rows");
  await cluster.backUp(bucket);
  expect(await commands()).toEqual([restoreOf("m1:/srv")]);
});
