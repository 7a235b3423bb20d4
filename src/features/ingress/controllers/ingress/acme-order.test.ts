import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { awaitChallengeSelfCheck } from "./acme-order.ts";

test.each([
  ["at once if all nodes answer", { a: 0, b: 0 }, 0],
  ["when the last node answers", { a: 0, b: 4_000 }, 4_000],
  ["after ten seconds if a node stays silent", { a: 0, b: Infinity }, 10_000],
])("ACME challenge validation starts %s", async (_, answersFromMs: Record<string, number>, expectedMs) => {
  const world = createFakeWorld();
  const startMs = world.clock.monotonicMs();
  const elapsedMs = () => world.clock.monotonicMs() - startMs;
  const issuer = { isAnswered: async ({ name }: { readonly name: string }) => elapsedMs() >= answersFromMs[name]! };
  const nodes = ["a", "b"].map((name) => ({ name, address: "10.0.0.1" }));
  const probe = { type: "http-01", host: "a.test", token: "t", thumbprint: "p" } as const;
  const endedMs = awaitChallengeSelfCheck(world, { issuer, nodes }, probe).then(elapsedMs);
  await world.advance(0);
  await world.advance(20_000);
  expect(await endedMs).toBe(expectedMs);
});
