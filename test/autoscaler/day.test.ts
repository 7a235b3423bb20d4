import { expect, test } from "bun:test";
import { simulateDay } from "./day.ts";

test("node pools scale with load through a simulated day with failing providers", () => {
  const report = simulateDay(1);
  expect(report.violations).toEqual({ pendingTooLong: 0, idleTooLong: 0, brokenBudgets: 0, oscillations: 0 });
  // Check that the simulation was busy enough to be meaningful.
  expect(report.nodesMax).toBeGreaterThan(35);
  expect(report.failed).toBeGreaterThan(10);
  expect(report.evictions).toBeGreaterThan(10);
});
