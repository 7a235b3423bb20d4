import { afterEach, expect, test } from "bun:test";
import { join } from "node:path";
import {
  createTestWorld,
  rejectedErrorType,
  put,
  WatchRecorder,
  seededRandom,
  write,
} from "#test/conformance/storage/harness.ts";
import { Compactor } from "./compactor.ts";
import { FaultyDisk } from "./log/faulty-disk.ts";
import { createFileDisk } from "./log/file-disk.ts";
import { openMember } from "./open-member.ts";
import type { Member, MemberOptions } from "./member.ts";
import { testDirectory } from "#test/support/test-directory.ts";

const members: Member[] = [];
afterEach(async () => {
  for (const member of members.splice(0)) await member.close();
});

async function open(more: Partial<MemberOptions> = {}) {
  const world = createTestWorld();
  const disk = new FaultyDisk({ random: seededRandom(1) });
  const onFatal = (error: unknown): never => {
    throw error;
  };
  const member = await openMember({ world, disk, directory: "data", onFatal, ...more });
  members.push(member);
  return { member, storage: member.storage, clock: world.clock, world, disk };
}

test("an idle member runs no timer and does not use the disk", async () => {
  const { storage, clock, disk } = await open({ compaction: { type: "age", keepMs: 1_000 } });
  expect(clock.pending).toBe(0);
  await write(storage, put("a", "1"));
  for (let i = 0; i < 20; i++) {
    clock.advance(1_000);
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(clock.pending).toBe(0);
  const { operations } = disk;
  clock.advance(3_600_000);
  await new Promise((resolve) => setImmediate(resolve));
  expect(disk.operations).toBe(operations);
});

test("writes queued during an fsync are batched into the next fsync", async () => {
  const { storage, disk } = await open();
  const before = disk.operations;
  const first = write(storage, put("a", "0"));
  await Promise.resolve();
  await Promise.all([first, ...Array.from({ length: 500 }, (_, i) => write(storage, put(`k${i}`, "x")))]);
  expect(storage.revision).toBe(502);
  expect(disk.operations - before).toBeLessThanOrEqual(6);
});

test("a full queue drops proposals with ProposalDropped", async () => {
  const { storage } = await open();
  const outcomes = await Promise.all(
    Array.from({ length: 33_000 }, () => rejectedErrorType(write(storage, put("a", "x")))),
  );
  const dropped = outcomes.filter((outcome) => outcome === "ProposalDropped").length;
  expect(dropped).toBe(33_000 - 32_768);
  expect(storage.revision).toBe(1 + 32_768);
});

test("closing finishes accepted writes", async () => {
  const { member, storage, disk } = await open();
  const writes = Array.from({ length: 100 }, (_, i) => write(storage, put(`k${i}`, "x")));
  await Promise.resolve();
  await Promise.all([member.close(), ...writes]);
  const world = createTestWorld();
  const reopened = await openMember({ world, disk: disk.crash(), directory: "data", onFatal: () => {} });
  members.push(reopened);
  expect(reopened.status()).toMatchObject({ revision: 101, keyCount: 100 });
});

test("age-based compaction retains history for the configured time, then compacts through the Raft log", async () => {
  const { member, storage, clock } = await open({ compaction: { type: "age", keepMs: 1_000 } });
  const compactions = new WatchRecorder(storage, { key: "never" });
  const revisions: number[] = [];
  for (let i = 0; i < 10; i++) {
    await write(storage, put("a", `${i}`));
    revisions.push(storage.revision);
    clock.advance(200);
    await storage.range({ key: "a" });
    await new Promise((resolve) => setImmediate(resolve));
  }
  // Two seconds have passed: the state from one second ago is still readable, but not the state from two seconds ago.
  const { compactRevision } = member.status();
  expect(compactRevision).toBeGreaterThanOrEqual(revisions[2]!);
  expect(compactRevision).toBeLessThanOrEqual(revisions[5]!);
  compactions.handle.cancel();
});

test("revision-based compaction retains the configured number of revisions", () => {
  const asked: number[] = [];
  const compactor = new Compactor(createTestWorld().clock, { type: "revisions", keep: 100 }, (revision) =>
    asked.push(revision),
  );
  for (let revision = 2; revision <= 250; revision++) compactor.applied(revision, asked.at(-1) ?? 0);
  expect(asked).toEqual([12, 23, 34, 45, 56, 67, 78, 89, 100, 111, 122, 133, 144]);
});

test("history that uses too much memory is compacted under every policy", () => {
  const asked: number[] = [];
  const compactor = new Compactor(createTestWorld().clock, { type: "never" }, (revision) => asked.push(revision));
  const valueBytes = 1024 * 1024;
  for (let revision = 2; revision <= 500; revision++) {
    const kept = asked.at(-1) ?? 1;
    compactor.applied(revision, kept, (revision - kept) * valueBytes);
    expect(revision - kept).toBeLessThan(200);
  }
  expect(asked.length).toBeLessThan(8);
});

test("only one process can open a data directory", async () => {
  const directory = testDirectory();
  const lockFile = join(directory, "lock");
  const script = `
    import { createFileDisk } from ${JSON.stringify(join(import.meta.dir, "log/file-disk.ts"))};
    try {
      await createFileDisk().lock(${JSON.stringify(lockFile)});
      console.log("locked");
    } catch (error) {
      console.log(error.type, error.message);
    }`;
  const other = (): string => Bun.spawnSync([process.execPath, "-e", script]).stdout.toString().trim();
  const lock = await createFileDisk().lock(lockFile);
  expect(other()).toBe(`Locked ${lockFile} is locked by another process (pid ${process.pid})`);
  await lock.release();
  expect(other()).toBe("locked");
  // The process exited without cleanup, which released the lock.
  await (await createFileDisk().lock(lockFile)).release();
});
