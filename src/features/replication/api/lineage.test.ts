import { expect, test } from "bun:test";
import { SeededRandom } from "#lab/sim/index.ts";
import { isAncestor, type Lineage, nextGenerationOf } from "./lineage.ts";

test.each([1, 2, 3])("seed %d: a pool knows exactly the snapshots that it has not forgotten", (seed) => {
  const random = new SeededRandom(seed);
  const newRun = () => random.uuid().slice(0, 8);
  let nowMs = Date.UTC(2026, 0, 1);
  let run = newRun();
  let pool: { lineage: Lineage; known: readonly string[] } = { lineage: [], known: [] };
  const saved = [pool];
  const all: string[] = [];
  for (let step = 0; step < 200; step++) {
    nowMs += random.pick([0, 1_000, 10_000, -60_000]);
    if (random.chance(0.1)) run = newRun();
    else if (random.chance(0.05)) [pool, run] = [random.pick(saved), newRun()];
    const { generation, lineage } = nextGenerationOf(pool.lineage, run, nowMs);
    saved.push((pool = { lineage, known: [...pool.known, generation] }));
    all.push(generation);
    expect(all.filter((each) => isAncestor(lineage, each))).toEqual([...pool.known]);
  }
});

test("a snapshot from before the oldest remembered run, or from 6773f193d, is not suspected", () => {
  const first = nextGenerationOf([], "00000000", 0);
  let { lineage } = first;
  for (let run = 1; run < 100; run++) ({ lineage } = nextGenerationOf(lineage, String(run).padStart(8, "0"), 0));
  expect([isAncestor(lineage, first.generation), isAncestor([], "8f00000000000000")]).toEqual([true, true]);
});
