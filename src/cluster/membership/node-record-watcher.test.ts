import { expect, mock, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { sleep } from "#lib/base/index.ts";
import { caRecordKey, type NodeRecord, putNodeRecord } from "#store/cluster/index.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { createFaultyStorage } from "#test/integration/apiserver/faulty-storage.ts";
import { putRecord, workerRecord } from "#test/support/node-records.ts";
import { NodeRecordWatcher } from "./node-record-watcher.ts";

function setUp() {
  const world = createFakeWorld();
  const { storage, watches } = createFaultyStorage(createMemoryStorage(world));
  const onNodes = mock(async (_nodes: readonly NodeRecord[]) => {});
  const watcher = new NodeRecordWatcher({ world, storage, onNodes });
  /** Returns the number of nodes in each callback so far. */
  const countsAfter = async (ms: number) => {
    await world.advance(ms);
    return onNodes.mock.calls.map(([nodes]) => nodes.length);
  };
  return {
    world,
    storage,
    watches,
    onNodes,
    watcher,
    countsAfter,
    add: (name: string) => putNodeRecord(storage, workerRecord(name)),
  };
}

test("invokes the callback at startup and on node or CA changes, even if a callback has failed", async () => {
  const { world, storage, watcher, onNodes, add, countsAfter } = setUp();
  onNodes.mockImplementationOnce(() => Promise.reject(new Error("disk full")));
  expect(watcher.nodes).toEqual([]);
  watcher.start();
  expect(await countsAfter(0)).toEqual([0]);
  await add("w1");
  expect(await countsAfter(0)).toEqual([0, 1]);
  await putRecord(storage, caRecordKey("ca"), {});
  expect(await countsAfter(0)).toEqual([0, 1, 1]);
  expect(watcher.nodes).toEqual([workerRecord("w1")]);
  expect(world.logs).toMatchObject([
    { message: "failed to process a change of node records", fields: { error: expect.any(Error) } },
  ]);
});

test("coalesces changes made during a callback into one more callback", async () => {
  const { world, watcher, onNodes, add, countsAfter } = setUp();
  onNodes.mockImplementationOnce(() => sleep(world.clock, 100));
  watcher.start();
  for (const name of ["w1", "w2"]) await add(name);
  expect(await countsAfter(99)).toEqual([0]);
  expect(await countsAfter(1)).toEqual([0, 2]);
});

test("throttles callbacks in clusters of 50 or more nodes, until it is stopped", async () => {
  const { watcher, add, countsAfter } = setUp();
  for (let at = 0; at < 50; at++) await add(`w${at}`);
  watcher.start();
  await add("late");
  expect(await countsAfter(249)).toEqual([50]);
  expect(await countsAfter(1)).toEqual([50, 51]);
  await add("last");
  await watcher.stop();
  expect(await countsAfter(1_000)).toEqual([50, 51]);
});

test("reopens closed watches once, unless it is stopped", async () => {
  const { world, watcher, watches, add, countsAfter } = setUp();
  watcher.start();
  for (const watch of watches) watch.fail();
  await add("w1");
  expect(await countsAfter(999)).toEqual([0]);
  expect(await countsAfter(1)).toEqual([0, 1]);
  watches[3]!.fail();
  await watcher.stop();
  watches[4]!.fail();
  watcher.start();
  expect([watches.length, world.pendingTimers]).toEqual([6, 0]);
});
