import { expect, test } from "bun:test";
import { nextFailureCount, restartDelayMs } from "./restart-delay.ts";

test("the first restart is immediate, and later ones back off up to 30 seconds", () => {
  const longest = { float: () => 1 };
  let failures = 0;
  const delays = Array.from({ length: 8 }, () => restartDelayMs((failures = nextFailureCount(failures, 100)), longest));
  expect(delays).toEqual([0, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
  expect(restartDelayMs(nextFailureCount(failures, 60_000), longest)).toBe(0);
});
