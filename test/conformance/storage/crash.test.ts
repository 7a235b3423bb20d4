/**
 * Crashes the process before and after every disk operation, keeping only synced data. The next process must find every
 * acknowledged write, only complete transactions, and the same watch history.
 */
import { describe, expect, test } from "bun:test";
import { CorruptionError, FaultyDisk, openMember } from "#store/member/index.ts";
import type { DiskFault, Member, MemberOptions } from "#store/member/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import {
  createTestWorld,
  rejectedErrorType,
  put,
  WatchRecorder,
  remove,
  seededRandom,
  formatKeyValue,
  write,
} from "./harness.ts";

const directory = "data";
/** Small limits, so that a short workload causes snapshots and new segments. */
const fewSegments = { snapshotLogBytes: 2_000, segmentSizeBytes: 3_000 };
const manySegments = { snapshotLogBytes: 5_000, segmentSizeBytes: 1_000 };
type Limits = typeof fewSegments;

function open(disk: FaultyDisk, more: Partial<MemberOptions> = {}): Promise<Member> {
  const onFatal = (error: unknown): never => {
    throw error;
  };
  const compaction = { type: "never" } as const;
  return openMember({ world: createTestWorld(), disk, directory, onFatal, compaction, ...more });
}

/** Each step makes exactly one revision, so the revision says which steps were applied. */
const steps: readonly ((storage: Storage) => Promise<unknown>)[] = Array.from({ length: 60 }, (_, i) => {
  const filler = "x".repeat((i * 37) % 300);
  if (i % 10 === 9) return (storage) => write(storage, remove("pair/", "pair0"));
  if (i % 7 === 3) return (storage) => write(storage, put("single", `${i}${filler}`));
  return (storage) => write(storage, put(`pair/${i % 4}/a`, `${i}${filler}`), put(`pair/${i % 4}/b`, `${i}${filler}`));
});

/** Returns the expected store contents after each step, as lines. */
async function expectations(): Promise<readonly string[][]> {
  const member = await open(new FaultyDisk({ random: seededRandom(1) }), { snapshotLogBytes: 1e9 });
  const states = [await lines(member.storage)];
  for (const step of steps) {
    await step(member.storage);
    states.push(await lines(member.storage));
  }
  await member.close();
  return states;
}

async function lines(storage: Storage, revision = 0): Promise<string[]> {
  return (await storage.range({ key: "\0", rangeEnd: "\0", revision })).kvs.map(formatKeyValue);
}

/** Runs until a disk fault kills the process. Returns the number of acknowledged steps. */
async function runUntilDeath(disk: FaultyDisk, groups: number, limits: Limits): Promise<number> {
  let acknowledged = 0;
  const work = async (): Promise<void> => {
    const member = await open(disk, limits);
    for (let i = 0; i < steps.length; i += groups) {
      const group = steps.slice(i, i + groups).map(async (step) => {
        await step(member.storage);
        acknowledged++;
      });
      await Promise.all(group);
      if (i % 12 === 0 && member.storage.revision > 8) await tolerateCompacted(member.storage);
    }
    await member.close();
  };
  const done = work().then(() => true);
  // A crashed process never responds, so wait until there is no more activity.
  for (let idle = 0; idle < 3;) {
    const before = disk.operations;
    if (await Promise.race([done, turn().then(() => false)])) break;
    idle = disk.isDead && disk.operations === before ? idle + 1 : 0;
  }
  return acknowledged;
}

async function tolerateCompacted(storage: Storage): Promise<void> {
  const error = await rejectedErrorType(storage.compact(storage.revision - 6));
  expect([undefined, "Compacted"]).toContain(error);
}

function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

async function countOperations(groups: number, limits: Limits): Promise<number> {
  const disk = new FaultyDisk({ random: seededRandom(1) });
  expect(await runUntilDeath(disk, groups, limits)).toBe(steps.length);
  return disk.operations;
}

describe.each([
  [1, fewSegments],
  [4, fewSegments],
  [4, manySegments],
])("crash at every disk operation, %i writes at a time, %o", (groups, limits) => {
  test.each<DiskFault>(["dieBefore", "dieAfter"])("recovers a consistent state after the fault %s", async (fault) => {
    const states = await expectations();
    const operations = await countOperations(groups, limits);
    expect(operations).toBeGreaterThan(groups === 1 ? 150 : 60);
    let deaths = 0;
    for (let at = 1; at <= operations; at++) {
      const disk = new FaultyDisk({ random: seededRandom(at) });
      disk.faultAt(at, fault);
      const acknowledged = await runUntilDeath(disk, groups, limits);
      if (disk.isDead) deaths++;
      const where = `${fault} at operation ${at} of ${operations}, ${acknowledged} acknowledged`;
      await checkAfterCrash(disk.crash(), limits, states, acknowledged, where);
    }
    expect(deaths).toBe(operations);
  });
});

async function checkAfterCrash(
  disk: FaultyDisk,
  limits: Limits,
  states: readonly string[][],
  acknowledged: number,
  where: string,
): Promise<void> {
  let member: Member;
  try {
    member = await open(disk, limits);
  } catch (cause) {
    throw new Error(`does not open: ${where}`, { cause });
  }
  const { storage } = member;
  const happened = storage.revision - 1;
  expect({ where, isLost: happened < acknowledged, state: await lines(storage) }).toEqual({
    where,
    isLost: false,
    state: states[happened]!,
  });
  // Revisions that are not compacted are unchanged, and a watch can resume from the first one.
  const { compactRevision } = member.status();
  for (let at = Math.max(1, compactRevision); at <= storage.revision; at++) {
    expect(await lines(storage, at)).toEqual(states[at - 1]!);
  }
  const watch = new WatchRecorder(storage, { key: "\0", rangeEnd: "\0", startRevision: Math.max(2, compactRevision) });
  await write(storage, put("after", where));
  await watch.until(({ events }) => events.some(({ kv }) => kv.key === "after"));
  const revisions = [...new Set(watch.events.map(({ kv }) => kv.modRevision))];
  const first = Math.max(2, compactRevision);
  expect(revisions).toEqual(Array.from({ length: storage.revision - first + 1 }, (_, i) => first + i));
  await member.close();
  // A second restart checks what the recovery has written.
  const again = await open(disk);
  expect((await again.storage.range({ key: "after" })).count).toBe(1);
  await again.close();
}

describe("other disk faults", () => {
  test("a failed fsync is fatal: the outcome of writes is unknown, and the sync is not repeated", async () => {
    const disk = new FaultyDisk({ random: seededRandom(1) });
    const fatal: unknown[] = [];
    const member = await open(disk, { onFatal: (error) => void fatal.push(error) });
    await write(member.storage, put("a", "1"));
    disk.failNext("sync");
    const operations = disk.operations;
    const outcomes = await Promise.all([
      rejectedErrorType(write(member.storage, put("a", "2"))),
      rejectedErrorType(write(member.storage, put("b", "2"))),
    ]);
    expect(outcomes).toEqual(["OutcomeUnknown", "OutcomeUnknown"]);
    expect(fatal).toMatchObject([{ type: "Failed" }]);
    expect(await rejectedErrorType(write(member.storage, put("c", "1")))).toBe("OutcomeUnknown");
    expect(await rejectedErrorType(member.storage.range({ key: "a" }))).toBe("OutcomeUnknown");
    expect(disk.operations).toBe(operations + 2);
    const reopened = await open(disk.crash());
    expect((await lines(reopened.storage))[0]).toStartWith("a=");
    await reopened.close();
  });

  test("a full disk rejects writes and loses nothing; space freed is used again", async () => {
    const disk = new FaultyDisk({ random: seededRandom(1) });
    const member = await open(disk, { segmentSizeBytes: 1_000_000, snapshotLogBytes: 1e9 });
    const big = "x".repeat(100_000);
    await write(member.storage, put("a", big));
    disk.capacityBytes = disk.fileSize(`${directory}/0000000000000001.log`);
    let accepted = 0;
    let error = await rejectedErrorType(write(member.storage, put("b", big)));
    for (; error === undefined; error = await rejectedErrorType(write(member.storage, put("b", big)))) accepted++;
    expect(error).toBe("NoSpace");
    expect((await member.storage.range({ key: "a" })).count).toBe(1);
    const { revision } = member.storage;
    expect(revision).toBe(2 + accepted);
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    expect((await write(member.storage, put("b", big))).revision).toBe(revision + 1);
    await member.close();
    const reopened = await open(disk.crash());
    expect(reopened.storage.revision).toBe(revision + 1);
    await reopened.close();
  });

  test("a second member on the same directory is rejected", async () => {
    const disk = new FaultyDisk({ random: seededRandom(1) });
    const member = await open(disk);
    await expect(open(disk)).rejects.toThrow("the data directory data is in use");
    await member.close();
    await (await open(disk)).close();
  });

  test("a log with a flipped bit is rejected, unless the bit is in the last write, which is truncated", async () => {
    const log = `${directory}/0000000000000001.log`;
    const fresh = async (): Promise<FaultyDisk> => {
      const disk = new FaultyDisk({ random: seededRandom(1) });
      const member = await open(disk, { segmentSizeBytes: 1e6, snapshotLogBytes: 1e9 });
      for (const value of ["1", "2", "3"]) await write(member.storage, put("a", value));
      await member.close();
      return disk.crash();
    };
    const disk = await fresh();
    const used = await usedBytes(disk, log);
    let refused = 0;
    let harmless = 0;
    for (let offset = 0; offset < used; offset++) {
      const damaged = await fresh();
      damaged.flipBit(log, offset);
      const member = await open(damaged).catch((error: unknown) => error as Error);
      if (member instanceof Error) {
        expect(member).toBeInstanceOf(CorruptionError);
        expect(member.message).toContain(log);
        refused++;
      } else {
        // The bit was in the closing frame or in padding, so no write is missing.
        expect(member.storage.revision).toBe(4);
        await member.close();
        harmless++;
      }
    }
    expect(refused).toBeGreaterThan(used * 0.7);
    expect(harmless).toBeGreaterThan(0);
  });

  test("a corrupt snapshot, or a log that is not contiguous with it, is rejected", async () => {
    const disk = new FaultyDisk({ random: seededRandom(1) });
    const member = await open(disk, { segmentSizeBytes: 500, snapshotLogBytes: 1_000 });
    for (let i = 0; i < 100; i++) {
      await write(member.storage, put(`key-${i}`, "x".repeat(50)));
      await turn();
    }
    await member.close();
    const files = (await disk.list(directory)).sort();
    const snapshot = files.find((file) => file.endsWith(".snapshot"));
    expect(snapshot).toBeDefined();
    const damaged = disk.crash();
    damaged.flipBit(`${directory}/${snapshot}`, 900);
    await expect(open(damaged)).rejects.toThrow("is damaged");
    const gap = disk.crash();
    await gap.remove(`${directory}/${snapshot}`);
    await expect(open(gap)).rejects.toThrow("no file holds log entry 1");
  });
});

async function usedBytes(disk: FaultyDisk, path: string): Promise<number> {
  const file = await disk.open(path);
  const content = await file.read(0, file.sizeBytes);
  return content.findLastIndex((byte) => byte !== 0) + 1;
}
