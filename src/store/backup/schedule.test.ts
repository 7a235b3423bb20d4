import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { backupName } from "./backup.ts";
import type { BackupLocation } from "./location.ts";
import { startSchedule } from "./schedule.ts";

const hourMs = 3_600_000;
const everyHour = (ms: number) => (Math.floor(ms / hourMs) + 1) * hourMs;

function memoryLocation(): BackupLocation & { readonly names: string[] } {
  const names: string[] = [];
  return {
    names,
    description: "memory",
    list: () => Promise.resolve(names.map((name) => ({ name, sizeBytes: 1 }))),
    put: (name) => Promise.resolve(void names.push(name)),
    read: () => Promise.reject(new Error("not here")),
    remove: (name) => Promise.resolve(void names.splice(names.indexOf(name), 1)),
  };
}

test("makes a backup at each scheduled time, keeps the newest ones, and deletes no other files", async () => {
  const world = createFakeWorld();
  const location = memoryLocation();
  location.names.push("notes.txt");
  const save = () => location.put(backupName(new Date(world.clock.now()).toISOString()), "");
  const schedule = startSchedule({ world, location, keep: 2, nextAfter: everyHour, save });
  await world.advance(5 * hourMs);
  expect(location.names).toEqual(["notes.txt", "kubun-20260101T040000Z.db", "kubun-20260101T050000Z.db"]);
  await schedule.stop();
  await world.advance(5 * hourMs);
  expect([location.names.length, world.pendingTimers]).toEqual([3, 0]);
});

test("a failed backup is logged, deletes nothing, and does not prevent the next", async () => {
  const world = createFakeWorld();
  const location = memoryLocation();
  location.names.push("kubun-20250101T000000Z.db");
  let tries = 0;
  const save = async () => {
    if (++tries === 1) throw new Error("disk full");
    await location.put(backupName(new Date(world.clock.now()).toISOString()), "");
  };
  const schedule = startSchedule({ world, location, keep: 1, nextAfter: everyHour, save });
  await world.advance(hourMs);
  expect([location.names, world.logs.map(({ message }) => message)]).toEqual([
    ["kubun-20250101T000000Z.db"],
    ["a scheduled backup failed"],
  ]);
  await world.advance(hourMs);
  expect(location.names).toEqual(["kubun-20260101T020000Z.db"]);
  await schedule.stop();
});

test("after the clock was set back, backups go on, and older ones are deleted first", async () => {
  const world = createFakeWorld();
  let offsetMs = 24 * hourMs;
  const clock = { ...world.clock, now: () => world.clock.now() + offsetMs };
  const location = memoryLocation();
  const save = () => location.put(backupName(new Date(clock.now()).toISOString()), "");
  const schedule = startSchedule({ world: { ...world, clock }, location, keep: 2, nextAfter: everyHour, save });
  await world.advance(2 * hourMs);
  offsetMs = 0;
  await world.advance(3 * hourMs);
  expect(location.names).toEqual(["kubun-20260101T040000Z.db", "kubun-20260101T050000Z.db"]);
  await schedule.stop();
});

test("a time months away is reached", async () => {
  const world = createFakeWorld();
  const location = memoryLocation();
  let tries = 0;
  const atMs = world.clock.now() + 100 * 24 * hourMs;
  const save = () => Promise.resolve(void tries++);
  startSchedule({ world, location, keep: 1, nextAfter: (ms) => (ms < atMs ? atMs : Number.MAX_SAFE_INTEGER), save });
  await world.advance(99 * 24 * hourMs);
  expect(tries).toBe(0);
  await world.advance(2 * 24 * hourMs);
  expect(tries).toBe(1);
});
