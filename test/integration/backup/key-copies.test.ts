import { expect, test } from "bun:test";
import { BackupCluster } from "./harness.ts";

test("a backup counts as a copy of the encryption keys, unless it has failed or stays in the data directories", async () => {
  await using cluster = await BackupCluster.start("m1", "m2");
  const working = "s3:https://s3.example/a";
  const unreachable = "s3:https://s3.example/b";
  cluster.unreachable.add(unreachable);
  for (const location of ["nodes", unreachable, working]) await cluster.backUp(location);
  expect(cluster.keyCopies).toEqual([working]);
});
