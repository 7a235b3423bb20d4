import { expect, test } from "bun:test";
import { failedOutcome, type TestJobOutcome, skippedOutcome, passedOutcome } from "./outcome.ts";
import type { JobStage } from "./plan.ts";
import { type JobResult, summarizeJobs } from "./summary.ts";

function result(stage: JobStage, start: number, end: number, outcome: TestJobOutcome): JobResult {
  const job = { name: stage, stage, needs: [], isExclusive: false, work: { type: "command", command: [] } } as const;
  return { job, outcome, start, end, cpuSeconds: 1 };
}

const options = { isCi: false, notes: [], paint: (_: string, text: string) => text };
const lastLine = ({ text }: { text: string }) => text.split("\n").at(-1);

test("the test summary shows times, skips and failures, and ends with the counts", () => {
  const files = [
    { file: "quick.test.ts", seconds: 1 },
    { file: "slow.test.ts", seconds: 7 },
  ];
  const results = [
    result("in process", 0, 8, { ...passedOutcome, passed: 5, files }),
    result("end to end", 2, 3, skippedOutcome("pods.test.ts", "the tests need root")),
    result("end to end", 3, 12, failedOutcome("nodes.test.ts > join", "not within 60000 ms")),
  ];
  const { text, hasPassed } = summarizeJobs(results, { ...options, notes: ["The seed is 7."] });
  expect(hasPassed).toBe(false);
  expect(text).toBe(`
Slowest files:
     7.0 s  slow.test.ts
     1.0 s  quick.test.ts

Stages, which overlap:
     8.0 s    1.0 s CPU  in process
    10.0 s    2.0 s CPU  end to end
    12.0 s    3.0 s CPU  all

Skipped:
  1 because the tests need root
      pods.test.ts

Failed:
  nodes.test.ts > join
      not within 60000 ms

The seed is 7.
5 passed, 1 failed, 1 skipped`);
});

test("the last line omits the skip count if it is zero", () => {
  expect(lastLine(summarizeJobs([result("build", 0, 1, passedOutcome)], options))).toBe("1 passed, 0 failed");
});

test("an unexpected skip fails the run only in CI", () => {
  const results = [result("end to end", 0, 1, skippedOutcome("pods.test.ts", "the tests need root"))];
  expect(summarizeJobs(results, options).hasPassed).toBe(true);
  const inCi = summarizeJobs(results, { ...options, isCi: true });
  expect([inCi.hasPassed, lastLine(inCi)]).toEqual([false, "0 passed, 1 failed, 1 skipped"]);
});
