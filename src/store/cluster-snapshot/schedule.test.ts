import { describe, expect, test } from "bun:test";
import { createFakeWorld, withoutJitter } from "#lib/base/fake-world.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import type { SnapshotLocation } from "./location.ts";
import {
  evaluateSnapshotSchedule,
  putServerSnapshotSchedule,
  readSnapshotScheduleRecords,
  type ScheduledSnapshotResult,
} from "./schedule-status.ts";
import { type SnapshotSchedulerOptions, startSnapshotScheduler } from "./schedule.ts";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const everyHour = (ms: number) => (Math.floor(ms / hourMs) + 1) * hourMs;
const at = (time: string, day = "20260101") => `kubun-${day}T${time}00Z-scheduled-c1.db`;
const yesterday = at("1200", "20251231");

/** A cluster with one server, which may become leader several times. `fault` runs before each snapshot. */
function createCluster(present: readonly string[] = []) {
  const world = withoutJitter(createFakeWorld());
  const sinceMs = world.clock.now();
  const files = new Map(present.map((name) => [name, 10]));
  const location: SnapshotLocation = {
    description: "memory",
    list: async () => [...files].map(([name, sizeBytes]) => ({ name, sizeBytes })),
    sizeOf: async (name) => files.get(name),
    put: async (name) => void files.set(name, 10),
    read: () => Promise.reject(new Error("not here")),
    remove: async (name) => void files.delete(name),
  };
  const state: { outcome: ScheduledSnapshotResult; fault?: (() => Promise<never>) | undefined } = { outcome: {} };
  let revision = 0;
  const lead = (options: Partial<SnapshotSchedulerOptions> = {}) =>
    startSnapshotScheduler({
      world,
      location,
      sinceMs,
      clusterId: "c1",
      nodeName: "m1",
      keep: 2,
      revision: () => ++revision,
      isLost: ({ name }) => !files.has(name),
      nextAfter: everyHour,
      outcome: state.outcome,
      record: async (outcome) => {
        state.outcome = outcome;
      },
      save: async (name) => {
        await state.fault?.();
        await location.put(name, "");
        return 10;
      },
      ...options,
    });
  const warnings = (servers = ["m1"], steadyMs = Infinity) => {
    const schedules = [{ node: "m1", schedule: "hourly", target: "memory", sinceMs }];
    const input = { nowMs: world.clock.now(), steadyMs, servers, nextAfter: (_: string, ms: number) => everyHour(ms) };
    return evaluateSnapshotSchedule({ schedules, outcome: state.outcome }, input).warnings;
  };
  return {
    world,
    files,
    location,
    state,
    lead,
    warnings,
    names: () => [...files.keys()].map((name) => name.replace(/-r\d+/, "")),
  };
}

const failing = (message: string) => () => Promise.reject(new Error(message));

describe("retention", () => {
  test("keeps the newest scheduled snapshots, and all files that the schedule did not create", async () => {
    const foreign = ["notes.txt", "kubun-20200101T000000Z.db", yesterday.replace("c1", "c2"), `${yesterday}.bak`];
    const { world, lead, names, warnings } = createCluster([...foreign, `${yesterday}.0a1b2c3d.tmp`]);
    const schedule = lead();
    await world.advance(5 * hourMs);
    expect([names(), warnings()]).toEqual([[...foreign, at("0400"), at("0500")], []]);
    await schedule.stop();
    await world.advance(5 * hourMs);
    expect([names().length, world.pendingTimers]).toEqual([6, 0]);
  });

  test("keeps the last good snapshot if the target truncates or loses the new one", async () => {
    for (const keptBytes of [3, undefined]) {
      const { world, lead, names, files, warnings } = createCluster([yesterday]);
      lead({
        keep: 1,
        save: async (name) => {
          if (keptBytes) files.set(name, keptBytes);
          return 10;
        },
      });
      await world.advance(3 * hourMs);
      expect(names()).toEqual([yesterday]);
      expect(warnings()[0]?.message).toContain(`memory stored only ${keptBytes ?? 0} of the 10 bytes`);
    }
  });

  test("deletes nothing in a target that cannot be listed, and warns until it can", async () => {
    const { world, lead, names, location, warnings } = createCluster([yesterday]);
    const allowed = { ...location };
    Object.assign(location, { list: failing("denied"), sizeOf: failing("denied") });
    lead({ keep: 1 });
    await world.advance(1.5 * hourMs);
    expect([names(), warnings()]).toMatchObject([[yesterday, at("0100")], [{ reason: "OldSnapshotsNotDeleted" }]]);
    Object.assign(location, allowed);
    await world.advance(hourMs);
    expect([names(), warnings()]).toEqual([[at("0200")], []]);
  });

  test("after the clock is set back, still deletes the earlier snapshots first", async () => {
    const { world, lead, names } = createCluster();
    let offsetMs = 24 * hourMs;
    const clock = { ...world.clock, now: () => world.clock.now() + offsetMs };
    lead({ world: { ...world, clock }, sinceMs: clock.now() });
    await world.advance(2 * hourMs);
    offsetMs = 0;
    await world.advance(3 * hourMs);
    expect(names()).toEqual([at("0400"), at("0500")]);
  });

  test("keeps the latest snapshots, regardless of the times in their names", async () => {
    const { world, lead, names } = createCluster();
    let offsetMs = 0;
    const clock = { ...world.clock, now: () => world.clock.now() + offsetMs };
    lead({ world: { ...world, clock } });
    await world.advance(2 * hourMs);
    offsetMs = -14 * hourMs;
    await world.advance(10 * minuteMs);
    offsetMs = 0;
    await world.advance(10 * minuteMs);
    expect(names()).toEqual([at("1201", "20251231"), at("0211")]);
  });
});

test("a snapshot dated in the future triggers only one extra snapshot", async () => {
  const { world, lead, names, state, files } = createCluster();
  const name = "kubun-20260131T000000Z-r0-scheduled-c1.db";
  files.set(name, 10);
  state.outcome = { success: { atMs: world.clock.now() + 30 * 24 * hourMs, node: "m1", name, target: "memory" } };
  lead({ keep: 9 });
  await world.advance(50 * minuteMs);
  expect(names()).toEqual([at("0000", "20260131"), at("0000")]);
});

test("a machine that was off or suspended catches up before its snapshot is reported as overdue", async () => {
  const { world, lead, names, warnings } = createCluster();
  await world.advance(30 * hourMs);
  expect([warnings(["m1"], minuteMs), warnings(["m1"], 6 * minuteMs).length]).toEqual([[], 1]);
  lead();
  await world.advance(1);
  expect([names().length, warnings()]).toEqual([1, []]);
});

test("a missing snapshot is retaken at most once per schedule interval", async () => {
  const { world, lead, names, files } = createCluster();
  lead();
  await world.advance(hourMs);
  for (const expected of [[at("0101")], []]) {
    files.clear();
    await world.advance(10 * minuteMs);
    expect(names()).toEqual(expected);
  }
  await world.advance(hourMs);
  expect(names()).toEqual([at("0200")]);
});

describe("a snapshot that fails", () => {
  test("deletes nothing, raises a warning with its cause, and is retried before the next scheduled time", async () => {
    const { world, lead, names, state, warnings } = createCluster([yesterday]);
    state.fault = failing("the disk is full");
    lead({ keep: 1 });
    await world.advance(hourMs + 20 * minuteMs);
    const message = "the disk is full. No scheduled snapshot has been taken yet.";
    expect([names(), warnings()]).toEqual([
      [yesterday],
      [{ reason: "ScheduledSnapshotFailed", node: "m1", since: "2026-01-01T01:00:00Z", message }],
    ]);
    state.fault = undefined;
    await world.advance(15 * minuteMs);
    expect([names(), warnings()]).toEqual([[at("0130")], []]);
  });

  test("is still reported while there is no leader, and the next leader retries immediately", async () => {
    const { world, lead, state, warnings } = createCluster();
    const first = lead();
    await world.advance(hourMs);
    state.fault = failing("refused");
    await world.advance(hourMs);
    await first.stop();
    expect(warnings()[0]?.message).toBe("refused. The last good snapshot was taken at 2026-01-01T01:00:00Z.");
    state.fault = undefined;
    lead();
    await world.advance(1);
    expect(warnings()).toEqual([]);
  });

  test("because the target hangs is reported as overdue, then as failed, and does not block the next leader", async () => {
    const { world, lead, state, warnings } = createCluster();
    state.fault = () => new Promise(() => undefined);
    const schedule = lead();
    await world.advance(hourMs + 6 * minuteMs);
    expect(warnings()).toMatchObject([{ reason: "ScheduledSnapshotOverdue", since: "2026-01-01T01:00:00Z" }]);
    await world.advance(26 * minuteMs);
    expect(warnings()[0]?.message).toStartWith("memory has not answered for 30 minutes");
    await Promise.all([schedule.stop(), world.advance(5_000)]);
  });
});

test("under a leader without a schedule, snapshots are overdue until a leader with a schedule catches up", async () => {
  const { world, lead, warnings } = createCluster();
  await world.advance(hourMs + 4 * minuteMs);
  expect(warnings(["m1", "m2"])).toEqual([]);
  await world.advance(2 * minuteMs);
  expect(warnings(["m1", "m2"])[0]?.message).toContain(
    "--snapshot-schedule off, and take no snapshots while they are the leader: m2",
  );
  // The schedule of a server that has left the cluster does not count.
  expect(warnings(["m2"])).toEqual([]);
  lead();
  await world.advance(1);
  expect(warnings(["m1", "m2"])).toEqual([]);
});

test("a restart does not postpone the overdue warning, and omitting the schedule flag disables the schedule", async () => {
  const storage = createMemoryStorage(createFakeWorld());
  const flags = { node: "m1", schedule: "@daily", target: "/b" };
  const schedules = async () => (await readSnapshotScheduleRecords(storage, { serializable: true })).schedules;
  for (const sinceMs of [1, 2]) await putServerSnapshotSchedule(storage, "m1", { ...flags, sinceMs });
  expect(await schedules()).toEqual([{ ...flags, sinceMs: 1 }]);
  await putServerSnapshotSchedule(storage, "m1", undefined);
  expect(await schedules()).toEqual([]);
});

test("a snapshot scheduled beyond the maximum timer delay still runs", async () => {
  const { world, lead, names } = createCluster();
  const atMs = world.clock.now() + 26 * 24 * hourMs;
  lead({ nextAfter: (ms) => (ms < atMs ? atMs : Number.MAX_SAFE_INTEGER) });
  await world.advance(25 * 24 * hourMs);
  expect(names()).toEqual([]);
  await world.advance(2 * 24 * hourMs);
  expect(names()).toHaveLength(1);
});
