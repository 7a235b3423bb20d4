import { afterEach, expect, spyOn, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createMemoryStorage, type Storage } from "#store/mvcc/index.ts";
import { HistoryArchive } from "./archive/archive.ts";
import { HistoryRecorder } from "./recorder.ts";
import type { ArchiveClient } from "./archive-client.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const limits = { ageMsMax: Number.MAX_SAFE_INTEGER, bytesMax: Number.MAX_SAFE_INTEGER };

/** Wraps an archive on this thread. `disk.isFull` makes writes fail. */
function clientOf(archive: HistoryArchive, disk = { isFull: false }): ArchiveClient {
  return {
    newest: async () => archive.newest,
    changedAfter: async (request) => archive.changedAfter(request),
    async append(changes, moments) {
      if (disk.isFull) throw new Error("database or disk is full");
      archive.append(changes, moments);
    },
    addListed: async (listed) => archive.addListed(listed),
    endListing: async (moment) => archive.endListing(moment),
    resolve: async (at) => archive.resolve(at),
    range: async (request) => archive.range(request),
    versions: async (request) => archive.versions(request),
    maintain: async (nowMs) => archive.maintain(nowMs),
    close: async () => {},
  };
}

const open: HistoryRecorder[] = [];
afterEach(async () => {
  for (const each of open.splice(0)) await each.close();
});

async function setUp(archive = new HistoryArchive(":memory:", "cluster", limits)) {
  const world = createFakeWorld();
  const storage = createMemoryStorage(world);
  const disk = { isFull: false };
  const lost: string[] = [];
  const start = async () => {
    const history = new HistoryRecorder({
      world,
      storage,
      open: async () => clientOf(archive, disk),
      revisionAtStart: storage.revision,
      async onLostWrites(client) {
        lost.push(...(await client.changedAfter({ revision: storage.revision, limit: 9 })));
        archive = new HistoryArchive(":memory:", "cluster", limits);
      },
      waitingBytesMax: 1000,
    });
    open.push(history);
    await history.start();
    return history;
  };
  return { world, lost, storage, archive, disk, start };
}

async function put(storage: Storage, key: string, text: string | undefined): Promise<number> {
  const op =
    text === undefined
      ? ({ type: "delete", key } as const)
      : ({ type: "put", key, value: encoder.encode(text) } as const);
  return (await storage.txn({ compare: [], success: [op], failure: [] })).revision;
}

async function textsAt(history: HistoryRecorder, revision: number): Promise<readonly string[]> {
  await history.resolve({ revision });
  const { kvs } = await history.range({ key: "/registry/", rangeEnd: "/registry0", revision });
  return kvs.map(({ value }) => decoder.decode(value));
}

test("lists all objects, then watches the store; the latest change is readable immediately", async () => {
  const { world, storage, start } = await setUp();
  const before = await put(storage, "/registry/pods/a", "a1");
  const first = await put(storage, "/registry/pods/b", "b1");
  const history = await start();
  await world.advance(1000);
  const second = await put(storage, "/registry/pods/a", "a2");
  await put(storage, "/registry/coordination.k8s.io/leases/x", "beat");
  const third = await put(storage, "/registry/pods/b", undefined);
  expect(await textsAt(history, first)).toEqual(["a1", "b1"]);
  expect(await textsAt(history, second)).toEqual(["a2", "b1"]);
  expect(await textsAt(history, third)).toEqual(["a2"]);
  const atFirst = await history.resolve({ timeMs: world.clock.now() - 1 });
  expect(atFirst.revision).toBe(first);
  await expect(history.resolve({ revision: before - 1 })).rejects.toMatchObject({
    type: "TooOld",
    oldest: { revision: first },
  });
  await expect(history.resolve({ revision: third + 1 })).rejects.toMatchObject({ type: "Future" });
  await expect(history.resolve({ timeMs: world.clock.now() + 1 })).rejects.toMatchObject({ type: "Future" });
});

test("after a restart, missed changes are read from the store and timestamped from object metadata", async () => {
  const { world, storage, start } = await setUp();
  const object = (at: number) =>
    JSON.stringify({ metadata: { managedFields: [{ time: new Date(at).toISOString() }] } });
  const history = await start();
  await put(storage, "/registry/pods/a", "a1");
  await history.close();
  await world.advance(60_000);
  const missedAt = world.clock.now();
  const missed = await put(storage, "/registry/pods/a", object(missedAt));
  await world.advance(60_000);
  const again = await start();
  expect(await again.resolve({ revision: missed })).toEqual({ revision: missed, timeMs: missedAt });
  expect(await textsAt(again, missed - 1)).toEqual(["a1"]);
});

test("a history gap is recorded when the store has compacted the missed changes", async () => {
  const { world, storage, start } = await setUp();
  const history = await start();
  const first = await put(storage, "/registry/pods/a", "a1");
  await history.close();
  await world.advance(1000);
  const missed = await put(storage, "/registry/pods/b", "b1");
  await put(storage, "/registry/pods/a", undefined);
  const last = await put(storage, "/registry/pods/b", "b2");
  await storage.compact(last);
  const again = await start();
  await world.advance(10_000);
  expect(await textsAt(again, first)).toEqual(["a1"]);
  expect(await textsAt(again, last)).toEqual(["b2"]);
  await expect(again.resolve({ revision: missed })).rejects.toMatchObject({ type: "Gap", oldest: { revision: last } });
});

test("changes that arrive faster than they can be written are all written, in batches", async () => {
  const { world, storage, archive, start } = await setUp();
  const large = "x".repeat(300);
  await (await start()).close();
  let last = 0;
  for (let count = 0; count < 80; count++) last = await put(storage, `/registry/pods/${count}`, `${count} ${large}`);
  const history = await start();
  await world.advance(1000);
  expect(await textsAt(history, last)).toHaveLength(80);
  expect(archive.newest?.revision).toBe(last);
});

test("a history that is ahead of the store is preserved for diagnosis, not cleared", async () => {
  const { archive, start, lost } = await setUp();
  archive.append(
    [{ key: "/registry/pods/a", revision: 900, value: encoder.encode("a") }],
    [{ revision: 900, timeMs: 1 }],
  );
  const history = await start();
  expect([await textsAt(history, 1), lost, archive.newest?.revision]).toEqual([[], ["pods/a"], 900]);
});

test("closing the recorder while the file is being opened closes the file, too", async () => {
  const world = createFakeWorld();
  const opened = Promise.withResolvers<ArchiveClient>();
  const history = new HistoryRecorder({
    world,
    storage: createMemoryStorage(world),
    revisionAtStart: 1,
    onLostWrites: async () => {},
    open: () => opened.promise,
  });
  const started = history.start();
  await history.close();
  let isClosed = false;
  const archive = clientOf(new HistoryArchive(":memory:", "cluster", limits));
  opened.resolve({
    ...archive,
    close: async () => {
      isClosed = true;
    },
  });
  await started;
  expect(isClosed).toBe(true);
});

test.each([
  ["database disk image is malformed", ["database disk image is malformed"]],
  ["database or disk is full", [undefined]],
])("after a write has failed with %j, the file is reopened with the known damage", async (message, expected) => {
  const { world, storage, archive } = await setUp();
  const known: (string | undefined)[] = [];
  const history = new HistoryRecorder({
    world,
    storage,
    revisionAtStart: storage.revision,
    onLostWrites: async () => {},
    async open(_onDamage, knownDamage) {
      const maintain = () => Promise.reject(new Error(message));
      return { ...clientOf(archive), ...(known.push(knownDamage) === 1 && { maintain }) };
    },
  });
  open.push(history);
  await history.start();
  await world.advance(60_000);
  expect(known).toEqual([undefined, ...expected]);
});

test("a replaced file is reported for an hour", async () => {
  const { world, storage, archive } = await setUp();
  const history = new HistoryRecorder({
    world,
    storage,
    revisionAtStart: storage.revision,
    onLostWrites: async () => {},
    async open(onDamage) {
      onDamage("file is not a database");
      return clientOf(archive);
    },
  });
  open.push(history);
  await history.start();
  await world.advance(59 * 60_000);
  expect(history.recentLoss).toBe("file is not a database");
  await world.advance(60_000);
  expect(history.recentLoss).toBeUndefined();
});

test("a full disk delays no write, and changes made meanwhile are recorded afterwards", async () => {
  const { world, storage, disk, start } = await setUp();
  const history = await start();
  disk.isFull = true;
  const revision = await put(storage, "/registry/pods/a", "a1");
  await world.advance(1000);
  await expect(history.resolve({ revision })).rejects.toMatchObject({
    type: "Unavailable",
    message: "this server's history cannot be read: database or disk is full",
  });
  disk.isFull = false;
  await world.advance(10_000);
  expect(await textsAt(history, revision)).toEqual(["a1"]);
  expect(world.logs.filter(({ level }) => level === "warn")).toHaveLength(1);
});

test("a failure is reported from its first repetition until a write succeeds", async () => {
  const { world, storage, disk, start } = await setUp();
  const history = await start();
  disk.isFull = true;
  await put(storage, "/registry/pods/a", "a1");
  await world.advance(4_000);
  expect(history.failure).toBeUndefined();
  await world.advance(600_000);
  expect(history.failure).toBe("database or disk is full");
  disk.isFull = false;
  await world.advance(120_000);
  expect(history.failure).toBeUndefined();
});

test("changes within a few seconds are written in one batch, and keep their own times", async () => {
  const { world, storage, archive, start } = await setUp();
  const history = await start();
  const append = spyOn(archive, "append");
  const moments = [];
  for (const text of ["a1", "a2", "a3"]) {
    await world.advance(1000);
    moments.push({ revision: await put(storage, "/registry/pods/a", text), timeMs: world.clock.now() });
  }
  await world.advance(10_000);
  expect(append).toHaveBeenCalledTimes(1);
  for (const moment of moments) expect(await history.resolve({ timeMs: moment.timeMs })).toEqual(moment);
});

test("Lease renewals cause few writes, but enough to resume before the store compacts", async () => {
  const { world, storage, archive, start } = await setUp();
  await start();
  const append = spyOn(archive, "append");
  for (let count = 0; count < 40; count++) {
    await put(storage, "/registry/coordination.k8s.io/leases/x", "beat");
    await world.advance(30_000);
    expect(world.clock.now() - archive.newest!.timeMs).toBeLessThan(4 * 60_000);
  }
  expect(append.mock.calls.length).toBeLessThanOrEqual(6);
});

test("a missed deletion is dated no earlier than the Lease renewal before it", async () => {
  const { world, storage, start } = await setUp();
  await put(storage, "/registry/pods/a", "a1");
  await (await start()).close();
  await world.advance(120_000);
  const timeMs = world.clock.now();
  const lease = { metadata: { managedFields: [{ time: new Date(timeMs).toISOString() }] } };
  await put(storage, "/registry/coordination.k8s.io/leases/x", JSON.stringify(lease));
  const revision = await put(storage, "/registry/pods/a", undefined);
  await world.advance(60_000);
  expect(await (await start()).resolve({ revision })).toEqual({ revision, timeMs });
});
