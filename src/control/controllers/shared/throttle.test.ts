import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { Throttle, countThrottlePodsPerMs } from "./throttle.ts";

test("the throttle delay grows with the number of pods, and is zero for small workloads", async () => {
  const world = createFakeWorld();
  const throttle = new Throttle(world.clock, countThrottlePodsPerMs);
  expect(throttle.waitMs("a")).toBe(0);
  throttle.ran("a", 10_000);
  throttle.ran("b", 199);
  expect([throttle.waitMs("a"), throttle.waitMs("b")]).toEqual([500, 0]);
  await world.advance(300);
  expect(throttle.waitMs("a")).toBe(200);
  throttle.forget("a");
  expect(throttle.waitMs("a")).toBe(0);
});
