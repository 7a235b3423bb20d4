import { expect, test } from "bun:test";
import { liveMeta } from "#test/support/live-objects.ts";
import { isSmallCluster } from "./small-cluster.ts";

test("a cluster is small only if it is known to have at most 20 nodes", () => {
  const nodes = (length: number, hasSynced = true) => ({
    hasSynced,
    list: () => Array.from({ length }, () => ({ metadata: liveMeta() })),
  });
  expect([nodes(20), nodes(21), nodes(0, false), undefined].map(isSmallCluster)).toEqual([true, false, false, false]);
});
