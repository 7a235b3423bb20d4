import { expect, test } from "bun:test";
import { ApplyLoop } from "./apply-loop.ts";
import { createFakeWorld } from "../fake-world.ts";

function start() {
  const world = createFakeWorld();
  const state = { isBroken: false, isIntact: true, applied: [] as ("all" | "changes")[] };
  const loop = new ApplyLoop({
    world,
    log: world.log,
    what: "rules",
    verifyMs: 5_000,
    isIntact: () => state.isIntact,
    apply(everything) {
      if (state.isBroken) throw new Error("refused");
      state.applied.push(everything ? "all" : "changes");
      state.isIntact = true;
    },
  });
  return { world, state, loop };
}

test("changes made in one tick are applied together, and the first run applies everything", async () => {
  const { world, state, loop } = start();
  loop.request();
  loop.request();
  await loop.settled();
  loop.request();
  await loop.settled();
  await loop.settled();
  expect(state.applied).toEqual(["all", "changes"]);
  await loop.stop();
  expect(world.pendingTimers).toBe(0);
});

test("after a failure everything is reapplied before waiters are notified", async () => {
  const { world, state, loop } = start();
  loop.request();
  await loop.settled();
  state.isBroken = true;
  loop.request();
  let isSettled = false;
  void loop.settled().then(() => (isSettled = true));
  await world.advance(1_000);
  expect(isSettled).toBe(false);
  state.isBroken = false;
  await world.advance(1_000);
  expect(isSettled).toBe(true);
  expect(state.applied).toEqual(["all", "all"]);
  await loop.stop();
});

test("state that another process removed is reapplied", async () => {
  const { world, state, loop } = start();
  loop.request();
  await loop.settled();
  state.isIntact = false;
  await world.advance(4_999);
  expect(state.applied).toEqual(["all"]);
  await world.advance(1);
  expect(state.applied).toEqual(["all", "all"]);
  await loop.stop();
  loop.request();
  await world.advance(10_000);
  expect(state.applied).toHaveLength(2);
});
