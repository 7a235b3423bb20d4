import { expect, test } from "bun:test";
import type { TestJob, JobStage } from "./plan.ts";
import { nextJob } from "./schedule.ts";

function job(name: string, stage: JobStage, more: Partial<TestJob> = {}): TestJob {
  return { name, stage, needs: [], isExclusive: false, work: { type: "command", command: [] }, ...more };
}

const ended = new Set<string>();
const unit = job("unit", "in process");
const cluster = job("cluster", "end to end");

test("a job lane at its concurrency limit does not block other lanes", () => {
  const running = [job("types", "checks")];
  expect(nextJob({ waiting: [unit, cluster], running, ended }, 1)).toBe(cluster);
  expect(nextJob({ waiting: [unit], running, ended }, 1)).toBeUndefined();
  expect(nextJob({ waiting: [unit, cluster], running, ended }, 2)).toBe(unit);
});

test("the test runner runs more cluster tests concurrently after the last CPU-bound job", () => {
  const other = job("other", "end to end");
  expect(nextJob({ waiting: [cluster], running: [other, unit], ended }, 1)).toBeUndefined();
  expect(nextJob({ waiting: [cluster], running: [other], ended }, 1)).toBe(cluster);
  expect(nextJob({ waiting: [cluster], running: [other], ended, isOverloaded: true }, 1)).toBeUndefined();
  expect(nextJob({ waiting: [cluster], running: [other, other], ended }, 1)).toBeUndefined();
});

test("a job waits for its dependencies", () => {
  const waiting = [job("pods", "end to end", { needs: ["build"] }), unit];
  expect(nextJob({ waiting, running: [], ended }, 1)).toBe(unit);
  expect(nextJob({ waiting, running: [], ended: new Set(["build"]) }, 1)).toBe(waiting[0]);
});

test("an exclusive job runs after all other jobs finish", () => {
  const exclusive = job("load", "end to end", { isExclusive: true });
  expect(nextJob({ waiting: [exclusive, unit], running: [], ended }, 2)).toBe(unit);
  expect(nextJob({ waiting: [exclusive], running: [unit], ended }, 2)).toBeUndefined();
  expect(nextJob({ waiting: [exclusive], running: [], ended }, 2)).toBe(exclusive);
});
