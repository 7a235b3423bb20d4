import { expect, test } from "bun:test";
import { coalescedDelayMs, untilNextPeriodMs } from "./alignment.ts";

test("a timer that fires just before its period ends waits for the following period", () => {
  expect([7_000, 29_999, 30_000].map((nowMs) => untilNextPeriodMs(nowMs, 30_000))).toEqual([23_000, 30_001, 30_000]);
});

test.each([
  [5_030, 1_000, 970],
  [5_700, 1_000, 900],
  [5_700, 10_000, 9_300],
  [5_999, 1_000, 1_000],
  [5_520, 500, 480],
  [5_700, 1_500, 1_500],
  [5_700, 300, 300],
  [5_700, 0, 0],
])("at an uptime of %i ms, a delay of %i ms is coalesced to %i ms", (uptimeMs, delayMs, expectedMs) => {
  expect(coalescedDelayMs({ uptimeMs: () => uptimeMs }, delayMs)).toBe(expectedMs);
});
