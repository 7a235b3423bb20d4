import { expect, test } from "bun:test";
import type { Client } from "#api/client/index.ts";
import type { ProblemCatalog } from "#api/problems/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { ProblemScanner } from "./problem-scanner.ts";

test.each([
  ["an idle cluster is scanned once a minute", { isBusy: false, costMs: 0 }, 15],
  ["two consumers share the scans of a busy cluster", { isBusy: true, costMs: 0 }, 60],
  ["expensive scans become rarer", { isBusy: true, costMs: 2_000 }, 6],
])("%s", async (_, { isBusy, costMs }, scansInTenMinutes) => {
  const world = createFakeWorld();
  let scans = 0;
  const findInSteps = () => ({
    next() {
      scans++;
      return { done: true, value: [] };
    },
  });
  const scanner = new ProblemScanner({
    world: { ...world, clock: { ...world.clock, monotonicMs: () => world.clock.monotonicMs() + scans * costMs } },
    client: {} as Client,
    catalog: { sources: {}, findInSteps } as unknown as ProblemCatalog,
    onNextChange: (listener) => world.clock.after(isBusy ? 1_000 : 1_000_000, listener),
  });
  for (let round = 0; round < 120; round++) {
    await scanner.scan();
    await world.advance(5_000);
  }
  expect(scans).toBeWithin(scansInTenMinutes - 1, scansInTenMinutes + 2);
});

test("a slow scan lets other work run between its rules", async () => {
  const world = createFakeWorld();
  let rules = 0;
  function* findInSteps() {
    while (++rules < 3) yield;
    return [];
  }
  const scanner = new ProblemScanner({
    world: { ...world, clock: { ...world.clock, monotonicMs: () => world.clock.monotonicMs() + rules * 100 } },
    client: {} as Client,
    catalog: { sources: {}, findInSteps } as unknown as ProblemCatalog,
    onNextChange: () => () => undefined,
  });
  const scan = scanner.scan();
  await world.advance(0);
  expect(rules).toBe(1);
  await world.advance(100);
  expect((await scan).problems).toEqual([]);
});
