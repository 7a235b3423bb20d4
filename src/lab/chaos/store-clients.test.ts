import { expect, test } from "bun:test";
import { SeededRandom } from "#lab/sim/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import type { Agent } from "./agent.ts";
import { StoreClients } from "./store-clients.ts";

test("the longest gap excludes the time before the clients start", async () => {
  const world = createFakeWorld();
  const agent = { machine: { number: 1 }, openStorage: async () => createMemoryStorage(world) } as unknown as Agent;
  const clients = new StoreClients(world, [agent], 100);
  await world.advance(60_000);
  clients.start(2, new SeededRandom(1));
  await world.advance(2_000);
  clients.abandon();
  expect(clients.longestGapMs).toBeWithin(1, 2_000);
});
