import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { keysWithoutCopy } from "#apiserver/encryption/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { dataPaths } from "../../config/data-directory/paths.ts";
import { ClusterSnapshots } from "./cluster-snapshots.ts";

afterEach(() => mock.restore());

async function start(snapshotLocation?: string) {
  const world = createSystemWorld({ level: "error" });
  const storage = createMemoryStorage(world);
  const put = { type: "put", key: "/registry/secrets/a/b", value: Buffer.from("k8s:enc:kubun:v1:k1:sealed") } as const;
  await storage.txn({ compare: [], success: [put], failure: [] });
  const config = { dataDirectory: "/data", snapshotLocation };
  const snapshots = new ClusterSnapshots({ world, config, paths: dataPaths("/data"), store: { storage } } as never);
  spyOn(snapshots, "save").mockResolvedValue({ sizeBytes: 7 } as never);
  return { snapshots, storage };
}

test.each([
  [undefined, []],
  ["/mnt/nas", ["k1"]],
])("a scheduled snapshot in %p needs a copy of the keys %j", async (location, keys) => {
  const { snapshots, storage } = await start(location);
  await snapshots.saveToTarget("new.db");
  expect(await keysWithoutCopy(storage)).toEqual(keys);
});

test.each([
  ["fails", () => Promise.reject(new Error("no leader"))],
  ["hangs", () => new Promise<never>(() => {})],
])("a snapshot succeeds although recording its keys %s", async (_, txn) => {
  const { snapshots, storage } = await start();
  const write = spyOn(storage, "txn").mockImplementation(txn);
  expect(await snapshots.saveOnRequest("/new.db", { mayReplace: false })).toMatchObject({ sizeBytes: 7 });
  expect(write).toHaveBeenCalled();
});
