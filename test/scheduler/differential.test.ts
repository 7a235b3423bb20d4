/** The engine must decide like the reference implementation. `bun scripts/differential.ts` tests many more clusters. */
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { isLongRun } from "../support/long-run.ts";
import { compareWithReference } from "./compare.ts";
import { randomSchedulerCase } from "./random-cluster.ts";

const clusters = isLongRun ? 1_000 : 150;
const turnsMax = 30;
/** The test takes a few seconds, but longer on a busy machine. */
const timeoutMs = 120_000;

test(
  "the scheduler and the reference implementation agree on random clusters",
  async () => {
    await fc.assert(
      fc.property(randomSchedulerCase(turnsMax), (example) => {
        expect(compareWithReference(example)).toBeUndefined();
      }),
      { numRuns: clusters },
    );
  },
  timeoutMs,
);
