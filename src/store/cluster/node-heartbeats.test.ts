import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { checkDuplicateInstance, recordHeartbeat } from "./node-heartbeats.ts";

const original = { id: "a", address: "192.0.2.1" };
const other = { id: "b", address: "192.0.2.2" };

function setUp() {
  const world = createFakeWorld();
  const storage = createMemoryStorage(world);
  const beat = (instance: typeof original, isOnlyServer = false) =>
    recordHeartbeat(storage, { node: "m1", ttlSeconds: 2, instance, isOnlyServer });
  return { world, storage, beat };
}

test("a duplicate node instance is rejected after two heartbeats from the original, which is notified of the duplicate", async () => {
  const { world, storage, beat } = setUp();
  await beat(original);
  const outcomes: string[] = [];
  for (let round = 0; round < 3; round++) {
    outcomes.push((await beat(other)).type);
    await beat(original);
  }
  expect(outcomes).toEqual(["contested", "contested", "refused"]);
  expect(await checkDuplicateInstance(storage, "m1", other)).toBe("refused");
  expect(await beat(original)).toEqual({ type: "taken", cloneAddress: other.address });

  for (let second = 0; second < 25; second++) {
    await world.advance(1_000);
    await beat(original);
  }
  expect(await beat(original)).toEqual({ type: "taken" });
});

test("a rebooted machine reclaims its node name, even if a delayed heartbeat from before the reboot arrives", async () => {
  const { world, beat } = setUp();
  await beat(original);
  expect(await beat(other)).toEqual({ type: "contested" });
  await beat(original);
  expect(await beat(other)).toEqual({ type: "contested" });
  await world.advance(3_000);
  expect([await beat(other), await beat(other)]).toEqual([{ type: "taken" }, { type: "taken" }]);
});

test.each([
  ["before", false],
  ["after", true],
])("a second reboot %s the first heartbeat is accepted is not mistaken for a clone", async (_, isAccepted) => {
  const { world, beat } = setUp();
  await beat(original);
  expect(await beat(other)).toEqual({ type: "contested" });
  await world.advance(3_000);
  if (isAccepted) await beat(other);
  await world.advance(3_000);
  for (let round = 0; round < 5; round++) expect(await beat({ ...other, id: "c" })).toEqual({ type: "taken" });
});

test("a sole server replaces its previous instance immediately, and a node name without heartbeats is available", async () => {
  const { storage, beat } = setUp();
  expect(await checkDuplicateInstance(storage, "m1", other)).toBe("free");
  await beat(original);
  expect(await beat(other, true)).toEqual({ type: "taken" });
  expect(await beat(original)).toEqual({ type: "contested" });
});
