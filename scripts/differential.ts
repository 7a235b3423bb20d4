/**
 * Compares the scheduler engine with the reference implementation on random clusters. A difference is shrunk to the
 * smallest cluster that reproduces it, and printed with its seed.
 *
 *     bun scripts/differential.ts [--decisions 1000000] [--seed 1]
 */
import { parseArgs } from "node:util";
import * as fc from "fast-check";
import { compareWithReference } from "#test/scheduler/compare.ts";
import { randomSchedulerCase } from "#test/scheduler/random-cluster.ts";

/** Number of clusters generated from each seed. */
const clustersPerRound = 1_000;
/** Maximum steps per cluster. A long history costs less per decision than a new cluster. */
const turnsMax = 60;
const reportMs = 10_000;

const { values } = parseArgs({ options: { decisions: { type: "string" }, seed: { type: "string" } } });
const decisions = Number(values.decisions ?? 1_000_000);
const firstSeed = Number(values.seed ?? Math.floor(Math.random() * 2 ** 31));
const startedMs = performance.now();
let reportedMs = startedMs;
let clusters = 0;
let done = 0;

for (let seed = firstSeed; done < decisions; seed++) {
  const property = fc.property(randomSchedulerCase(turnsMax), (example) => {
    clusters += 1;
    done += example.turns.reduce((sum, { asks }) => sum + asks.length, 0);
    const difference = compareWithReference(example);
    if (difference !== undefined) throw new Error(JSON.stringify(difference, undefined, 2));
  });
  await fc.assert(property, { numRuns: clustersPerRound, seed }).catch((error: unknown) => {
    console.log("the engine and the reference implementation differ, or one threw:", error);
    console.log(`to reproduce: bun scripts/differential.ts --seed ${seed}`);
    process.exit(1);
  });
  const nowMs = performance.now();
  if (nowMs - reportedMs < reportMs && done < decisions) continue;
  reportedMs = nowMs;
  const rate = (done / ((nowMs - startedMs) / 1_000)).toFixed(0);
  console.log(`${done} decisions alike on ${clusters} clusters, ${rate}/s, seeds ${firstSeed} to ${seed}`);
}
