import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { loopLagBucketsSeconds, EventLoopLag } from "./loop-lag.ts";

test("a timer's lag is counted in every bucket at or above it", async () => {
  const world = createFakeWorld();
  let heldUpMs = 0;
  const { clock } = world;
  const late = { ...clock, after: (ms: number, callback: () => void) => clock.after(ms + heldUpMs, callback) };
  const lag = new EventLoopLag(late);
  lag.start();
  heldUpMs = 30;
  // The first sample is on time. The second timer is set together with the callback that blocks the loop.
  await world.advance(1_000);
  heldUpMs = 0;
  await world.advance(1_030);
  lag.stop();
  const { buckets, count, sum } = lag.histogram();
  expect({ count, sum }).toEqual({ count: 2, sum: 0.03 });
  expect(buckets).toEqual(loopLagBucketsSeconds.map((bound) => (bound < 0.03 ? 1 : 2)));
  expect(world.pendingTimers).toBe(0);
});
