import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { serverLabel } from "#api/index.ts";
import { BackupCluster } from "./harness.ts";

test("a backup counts as a copy of the encryption keys, unless it has failed or stays on the servers", async () => {
  await using cluster = await BackupCluster.start("m1", "m2");
  const working = "s3:https://s3.example/a";
  const unreachable = "s3:https://s3.example/b";
  cluster.unreachable.add(unreachable);
  const metadata = { labels: { [serverLabel]: "" } };
  await cluster.client.patch(resourceReferences.nodes, { name: "m1" }, { metadata }, { type: "merge" });
  for (const location of ["nodes", "node:m1:/b", "node:m2:/b", unreachable, working]) await cluster.backUp(location);
  expect(cluster.keyCopies).toEqual(["node:m2:/b", working]);
});
