import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { sleep } from "#lib/base/index.ts";
import { ServerConnectivity } from "./server-connectivity.ts";

const pace = { patienceMs: 4_000, retryMs: 2_000 };

test.each([
  [3_500, ["connected"]],
  [9_000, ["offline", "connected"]],
])("a server that responds after %d ms leads to %j, and probing stops", async (delayMs, expected) => {
  const world = createFakeWorld();
  const seen: string[] = [];
  const link: ServerConnectivity = new ServerConnectivity(world.clock, pace, () => seen.push(link.type));
  link.use(() => sleep(world.clock, delayMs).then(() => "connected"));
  await world.advance(60_000);
  expect([seen, world.pendingTimers]).toEqual([expected, 0]);
});

test("a node whose credentials were rejected does not enter offline mode when it loses its server connection", async () => {
  const world = createFakeWorld();
  const link = new ServerConnectivity(world.clock, pace, () => undefined);
  link.use(async () => "refused");
  await world.settle();
  link.use(async () => undefined);
  await world.advance(60_000);
  expect(link.type).toBe("refused");
});
