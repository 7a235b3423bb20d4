import { describe, expect, test } from "bun:test";
import { createFakeWorld, mulberry32 } from "#lib/base/fake-world.ts";
import { formatVersions } from "#lib/base/index.ts";
import { PackedFormat } from "#lib/pack/index.ts";
import { planSnapshot, type RandomAccessFile, withHash } from "#store/etcd/index.ts";
import { Replica, Store } from "#store/mvcc/index.ts";
import {
  SnapshotError,
  snapshotName,
  snapshotNames,
  contentsForNewCluster,
  planClusterSnapshot,
  readClusterSnapshot,
} from "./snapshot.ts";

const bytes = (text: string) => new TextEncoder().encode(text);
const info = { clusterId: "c", nodeName: "n", time: "2026-12-01T15:00:00Z", version: "1" };

function storage(): Replica {
  const replica: Replica = new Replica(createFakeWorld(), new Store(), {
    propose: (command) => Promise.resolve(replica.apply([command])[0]!),
    confirmRead: () => Promise.resolve(),
  });
  return replica;
}

const put = (to: Replica, key: string, value: Uint8Array, lease?: number) =>
  to.txn({ compare: [], success: [{ type: "put", key, value, ...(lease ? { lease } : {}) }], failure: [] });

async function saved(from: Replica, files: ReadonlyMap<string, Uint8Array> = new Map()): Promise<Uint8Array> {
  const { file } = await planClusterSnapshot({ storage: from, info, files });
  return fileOf([...file.chunks()]);
}

const fileOf = (parts: readonly Uint8Array[]): Uint8Array => new Uint8Array(Buffer.concat([...withHash(parts)]));

function access(file: Uint8Array): RandomAccessFile {
  return {
    sizeBytes: file.length,
    read: (offset, length) =>
      offset + length > file.length
        ? Promise.reject(new Error("read behind the end"))
        : Promise.resolve(file.subarray(offset, offset + length)),
  };
}

describe("a backup", () => {
  test("holds every key, lease and file, of any size", async () => {
    const random = mulberry32(7);
    const store = storage();
    const { id: lease } = await store.leaseGrant({ ttlSeconds: 60 });
    for (let i = 0; i < 600; i++) {
      const size = [0, 1, 40, 4_000, 70_000][Math.floor(random() * 5)]!;
      await put(store, `/k/${i % 400}`, new Uint8Array(size).fill(i), i % 7 === 0 ? lease : undefined);
    }
    await store.txn({ compare: [], success: [{ type: "delete", key: "/k/3" }], failure: [] });
    const files = new Map([
      ["pki/ca.key", bytes("secret")],
      ["node.json", bytes("{}")],
    ]);
    const snapshot = await readClusterSnapshot(access(await saved(store, files)));
    const { kvs, revision } = await store.range({ key: "\0", rangeEnd: "\0" });
    expect([...snapshot.kvs].sort((left, right) => (left.key < right.key ? -1 : 1))).toEqual([...kvs]);
    expect(snapshot.info).toEqual({ format: formatVersions.backup.writes, ...info, revision, keys: kvs.length });
    expect(snapshot.leases).toEqual([{ id: lease, ttlSeconds: 60 }]);
    expect(snapshot.files).toEqual(files);
  });

  test("in an unsupported format version is rejected", async () => {
    const contents = { revision: 7, raftTerm: 1, raftIndex: 1, kvs: [], leases: [] };
    const head = new PackedFormat("kubun backup", 2).pack({ info: { ...info, revision: 7, keys: 0 }, files: [] });
    const extra = { bucket: "kubun", items: new Map([["head", head]]) };
    const file = fileOf([...planSnapshot({ ...contents, extra }).chunks()]);
    await expect(readClusterSnapshot(access(file))).rejects.toThrow(
      "this kubun backup has version 2; this binary reads",
    );
  });

  test("of an empty store is valid", async () => {
    const snapshot = await readClusterSnapshot(access(await saved(storage())));
    expect([snapshot.kvs, snapshot.info.revision]).toEqual([[], 1]);
  });

  test("that is truncated or corrupt is rejected", async () => {
    const store = storage();
    for (let i = 0; i < 50; i++) await put(store, `/k/${i}`, new Uint8Array(500).fill(i));
    const whole = await saved(store);
    const refused = (file: Uint8Array) => expect(readClusterSnapshot(access(file))).rejects.toThrow(SnapshotError);
    for (const length of [0, 10, 4096, whole.length - 32, whole.length - 1]) await refused(whole.subarray(0, length));
    const random = mulberry32(3);
    for (let i = 0; i < 40; i++) {
      const damaged = whole.slice();
      damaged[Math.floor(random() * damaged.length)]! ^= 1 << Math.floor(random() * 8);
      await refused(damaged);
    }
  });

  test("with a valid hash over forged pages is rejected, or read without out-of-bounds access", async () => {
    const store = storage();
    for (let i = 0; i < 200; i++) await put(store, `/k/${i}`, new Uint8Array(300).fill(i));
    const whole = (await saved(store)).slice(0, -32);
    const random = mulberry32(11);
    let refusals = 0;
    for (let round = 0; round < 300; round++) {
      const forged = whole.slice();
      for (let i = 0; i < 3; i++) forged[Math.floor(random() * forged.length)] = Math.floor(random() * 256);
      const file = fileOf([forged]);
      await readClusterSnapshot(access(file)).catch((error: Error) => {
        expect(error.message).not.toContain("read behind the end");
        refusals++;
      });
    }
    expect(refusals).toBeGreaterThan(0);
  });
});

test("a restored cluster starts at a much higher revision, without the old servers' keys", async () => {
  const store = storage();
  const { id: lease } = await store.leaseGrant({ id: 2 ** 50, ttlSeconds: 60 });
  await put(store, "/kubun/leader", bytes("old"));
  await put(store, "/kubun/encryption/servers/x", bytes("old"));
  await put(store, "/registry/events/e", bytes("e"), lease);
  const contents = contentsForNewCluster(await readClusterSnapshot(access(await saved(store))));
  expect(contents.revision).toBe(1_000_000_004);
  expect(contents.kvs.map(({ key, lease: kept }) => [key, kept])).toEqual([["/registry/events/e", 1]]);
  expect(contents.leases).toEqual([{ id: 1, ttlSeconds: 60 }]);
});

test("snapshot names contain a timestamp and sort chronologically", () => {
  expect(snapshotName("2026-12-01T15:00:00.123Z")).toBe("kubun-20261201T150000Z.db");
  const names = ["kubun-20261201T150000Z.db", "x.db", "kubun-20251201T150000Z.db", "kubun-20261201T150000Z.db.tmp"];
  expect(snapshotNames(names)).toEqual(["kubun-20251201T150000Z.db", "kubun-20261201T150000Z.db"]);
});
