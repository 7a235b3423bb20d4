import { expect, test } from "bun:test";
import { createExpiryTimer } from "./expiry.ts";

const hourMs = 3_600_000;

test("a clock that is far ahead erases nothing for a day", () => {
  let elapsedMs = 0;
  const nowMs = 1_000 * 24 * hourMs;
  const leftMsUntil = createExpiryTimer({
    now: () => nowMs,
    monotonicMs: () => elapsedMs,
    after: () => () => undefined,
  });
  expect([nowMs + 5, nowMs - 5, 0].map(leftMsUntil)).toEqual([5, 0, 24 * hourMs]);
  elapsedMs = 24 * hourMs;
  expect(leftMsUntil(0)).toBe(0);
});
