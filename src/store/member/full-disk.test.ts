/** A single member on a full disk: which writes it accepts, and how it recovers. */
import { expect, test } from "bun:test";
import { seededRandom } from "#test/conformance/storage/harness.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { World } from "#lib/base/index.ts";
import type { Compare, Op, TxnRequest } from "#store/mvcc/index.ts";
import { isWriteAccepted } from "./accepted-writes.ts";
import { type DiskOperation, type DiskFault, FaultyDisk } from "./log/faulty-disk.ts";
import { openMember } from "./open-member.ts";

const mebibyte = 2 ** 20;
const put = (key: string, bytes = 10): Op => ({ type: "put", key, value: new Uint8Array(bytes) });
const exists = (key: string): Compare => ({ key, target: "version", result: ">", value: 0 });
const isAbsent = (key: string): Compare => ({ key, target: "version", result: "=", value: 0 });
const create = (key: string): TxnRequest => ({ compare: [isAbsent(key)], success: [put(key)], failure: [] });
const update = (key: string): TxnRequest => ({ compare: [exists(key)], success: [put(key, 100_000)], failure: [] });
const remove = (key: string): TxnRequest => ({ compare: [], success: [{ type: "delete", key }], failure: [] });

/** A disk on which another process can take all space, including space that is freed later. */
function greedilySharedDisk(seed: number, onFull: (operation: DiskOperation) => void = () => {}) {
  const disk: FaultyDisk = new FaultyDisk({
    random: seededRandom(seed),
    fault(operation) {
      if (disk.capacityBytes === Number.POSITIVE_INFINITY) return undefined;
      disk.capacityBytes = disk.usedBytes;
      onFull(operation);
      return undefined;
    },
  });
  return disk;
}

const open = (world: World, disk: FaultyDisk, reserveBytes: number) =>
  openMember({
    world,
    disk,
    directory: "data",
    reserveBytes,
    onFatal: (error) => {
      throw error;
    },
  });

test("a full disk rejects new keys, then everything except deletions, and recovers when space is freed", async () => {
  const world = createFakeWorld({ startMs: 0 });
  // A write that arrives while the log switches to the reserve.
  let meanwhile: Promise<string> | undefined;
  const disk = greedilySharedDisk(1, (operation) => {
    if (operation === "rename") meanwhile ??= outcome(update("b"));
  });
  const member = await open(world, disk, 8 * mebibyte);
  const outcome = (request: TxnRequest) =>
    member.storage.txn(request).then(
      () => "done",
      (error: { type?: string }) => error.type ?? String(error),
    );
  expect(await outcome(create("a"))).toBe("done");
  expect(await outcome(create("b"))).toBe("done");
  await world.advance(5_000);
  expect(disk.usedBytes).toBeGreaterThan(8 * mebibyte);

  disk.capacityBytes = disk.usedBytes;
  let updates = 0;
  while ((await outcome(update("a"))) === "done") updates++;
  // More than the log had allocated, but not the whole reserve.
  expect(updates).toBeWithin(40, 80);
  expect(await meanwhile).toBe("done");
  expect(member.status().isOutOfSpace).toBe(true);
  expect(await outcome(create("c"))).toBe("NoSpace");
  for (let index = 0; index < 1000; index++) expect(await outcome(remove(`none-${index}`))).toBe("done");
  expect(await outcome(remove("b"))).toBe("done");

  await world.advance(10_000);
  expect(await outcome(create("c"))).toBe("NoSpace");
  disk.capacityBytes = Number.POSITIVE_INFINITY;
  await world.advance(5_000);
  expect(member.status().isOutOfSpace).toBe(false);
  expect(await outcome(create("c"))).toBe("done");
  await member.close();
});

/** Fills the disk and writes until a write is rejected, or until an injected fault ends the process. */
async function runOnFullDisk(seed: number, at?: { readonly operation: number; readonly fault: DiskFault }) {
  const world = createFakeWorld({ startMs: 0 });
  const disk = greedilySharedDisk(seed);
  const { storage } = await open(world, disk, mebibyte);
  await storage.txn(create("a"));
  await world.advance(5_000);
  disk.capacityBytes = disk.usedBytes;
  const before = disk.operations;
  if (at) disk.faultAt(before + at.operation, at.fault);
  let acknowledged = 1;
  const refused = (async () => {
    for (;;) if ((await storage.txn(update("a"))).succeeded) acknowledged++;
  })().catch((error: { type?: string }) => error.type);
  while (!disk.isDead && (await Promise.race([refused, turn()])) !== "NoSpace");
  return { disk, acknowledged, operations: disk.operations - before };
}

test.each<DiskFault>(["dieBefore", "dieAfter"])(
  "a crash on a full disk loses neither writes nor the space reserved for deletions: %s",
  async (fault) => {
    const { operations, acknowledged: accepted } = await runOnFullDisk(1);
    // The log has switched to the reserve.
    expect([operations > 20, accepted > 7]).toEqual([true, true]);
    for (let operation = 1; operation <= operations; operation++) {
      const { disk, acknowledged } = await runOnFullDisk(operation, { operation, fault });
      const left = disk.crash();
      left.capacityBytes = left.usedBytes;
      const { storage } = await open(createFakeWorld({ startMs: 0 }), left, mebibyte);
      const { kvs } = await storage.range({ key: "a" });
      expect(kvs[0]!.version).toBeWithin(acknowledged, acknowledged + 2);
      for (let i = 0; i < 100; i++) await storage.txn(remove(`none-${i}`));
      expect((await storage.txn(remove("a"))).succeeded).toBe(true);
    }
  },
);

const turn = () => new Promise<void>((resolve) => setImmediate(resolve));

test.each<[string, TxnRequest, boolean, boolean]>([
  ["a creation", create("a"), false, false],
  ["a change", update("a"), true, false],
  ["a deletion", remove("a"), true, true],
  ["a write without condition", { compare: [], success: [put("a")], failure: [] }, true, false],
  [
    "a nested write",
    { compare: [], success: [], failure: [{ type: "txn", compare: [], success: [put("a")], failure: [] }] },
    true,
    false,
  ],
])("classifies %s for admission on a full disk", (_, request, isChange, isDeletion) => {
  expect(isWriteAccepted({ type: "txn", request }, "all")).toBe(true);
  expect(isWriteAccepted({ type: "txn", request }, "changes")).toBe(isChange);
  expect(isWriteAccepted({ type: "txn", request }, "deletions")).toBe(isDeletion);
});
