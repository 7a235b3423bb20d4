import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { systemClock } from "#lib/base/io.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { FaultyDisk } from "./log/faulty-disk.ts";
import { openMember } from "./open-member.ts";
import { readMember } from "./read-member.ts";
import { restoreMember } from "./restore-member.ts";
import { rewriteMember } from "./rewrite-member.ts";

const directory = "/member";
const world = { ...createFakeWorld(), clock: systemClock };
const put = (key: string, text: string) => ({ type: "put", key, value: Buffer.from(text) }) as const;
const convert = (key: string, value: Uint8Array) => (key === "kept" ? value : Buffer.from(`new ${Buffer.from(value)}`));

/** Returns a member whose snapshot has the keys `kept` and `base`, and whose log is longer than one frame of a rewrite. */
async function filledMember() {
  const disk = new FaultyDisk({ random: () => world.random.float() });
  const stamps = { createRevision: 2, modRevision: 3, version: 2, lease: 0 };
  const kvs = ["base", "kept"].map((key) => ({ key, value: Buffer.from("0"), ...stamps }));
  await restoreMember({ world, disk, directory, revision: 5, kvs, leases: [] });
  const member = await openMember({ world, disk, directory, onFatal: () => {} });
  const swap = (storage: Storage, from: string, to: string) =>
    storage.txn({
      compare: [{ key: "swapped", target: "value", result: "=", value: Buffer.from(from) }],
      success: [{ type: "txn", compare: [], success: [put("swapped", to)], failure: [] }],
      failure: [put("refused", to)],
    });
  for (const key of ["swapped", "large 1", "large 2", "large 3"])
    await member.storage.txn({
      compare: [],
      success: [put(key, key === "swapped" ? "a" : "x".repeat(600_000))],
      failure: [],
    });
  await swap(member.storage, "a", "b");
  await swap(member.storage, "a", "c");
  await member.close();
  return disk;
}

const contentsOf = async (disk: FaultyDisk) => {
  const { store, ...rest } = await readMember({ disk, directory });
  return { ...rest, revision: store.revision, kvs: store.range({ key: "\0", rangeEnd: "\0" }).kvs };
};

test("values change in the snapshot, the log and its comparisons, and all else stays", async () => {
  const disk = await filledMember();
  const before = await contentsOf(disk);
  expect(before.kvs.map(({ key }) => key)).toContain("refused");
  await rewriteMember({ world, disk, directory, convert });

  const durable = disk.crash();
  const asText = (kv: { value: Uint8Array }) => ({ ...kv, value: Buffer.from(kv.value).toString() });
  const after = await contentsOf(durable);
  expect({ ...after, kvs: after.kvs.map(asText) }).toEqual({
    ...before,
    kvs: before.kvs.map((kv) => asText({ ...kv, value: convert(kv.key, kv.value) })),
  });
  const member = await openMember({ world, disk: durable, directory, onFatal: () => {} });
  expect((await member.storage.txn({ compare: [], success: [put("next", "1")], failure: [] })).revision).toBe(
    before.revision + 1,
  );
  await member.close();
});
