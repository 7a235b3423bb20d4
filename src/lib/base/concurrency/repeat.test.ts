import { expect, test } from "bun:test";
import { createFakeWorld } from "../fake-world.ts";
import { repeat } from "./repeat.ts";

test("a periodic task runs after each interval, without overlap, until it is canceled", async () => {
  const { clock, advance } = createFakeWorld();
  const ends: (() => void)[] = [];
  const cancel = repeat(clock, 10, () => new Promise<void>((resolve) => void ends.push(resolve)));
  await advance(9);
  expect(ends).toHaveLength(0);
  await advance(30);
  expect(ends).toHaveLength(1);
  ends[0]!();
  await advance(10);
  expect(ends).toHaveLength(2);
  cancel();
  ends[1]!();
  await advance(100);
  expect(ends).toHaveLength(2);
});

test("periodic tasks that start at different times come to share one wakeup a second", async () => {
  const world = createFakeWorld();
  const clock = { ...world.clock, uptimeMs: () => world.clock.monotonicMs() };
  const wakeups = new Set<number>();
  for (const pauseMs of [1_000, 2_000, 1_000]) {
    await world.advance(310);
    repeat(clock, pauseMs, () => void wakeups.add(clock.uptimeMs()));
  }
  await world.advance(10_000);
  wakeups.clear();
  await world.advance(4_000);
  expect([...wakeups]).toEqual([11_000, 12_000, 13_000, 14_000]);
});
