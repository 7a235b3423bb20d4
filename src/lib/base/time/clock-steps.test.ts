import { expect, test } from "bun:test";
import { watchClockJumps } from "./clock-steps.ts";
import { createFakeWorld } from "../fake-world.ts";

test("clock steps are detected in both directions, and small corrections are ignored", async () => {
  const world = createFakeWorld();
  let offsetMs = 0;
  const steps: number[] = [];
  const clock = { ...world.clock, now: () => world.clock.now() + offsetMs };
  const cancel = watchClockJumps(clock, (stepMs) => steps.push(stepMs));
  for (const stepMs of [0, 400 * 86_400_000, 30_000, -30_000, -3_600_000]) {
    offsetMs += stepMs;
    await world.advance(10_000);
  }
  expect(steps).toEqual([400 * 86_400_000, -3_600_000]);
  cancel();
  expect(world.pendingTimers).toBe(0);
});
