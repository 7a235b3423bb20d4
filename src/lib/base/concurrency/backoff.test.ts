import { expect, test } from "bun:test";
import { backoffMs, exactBackoffMs } from "./backoff.ts";

const backoff = { initialMs: 100, maxMs: 1_000 };

test("the backoff delay doubles up to the maximum, however many retries there are", () => {
  const delays = [0, 1, 2, 3, 4, 5_000].map((retries) => exactBackoffMs(backoff, retries));
  expect(delays).toEqual([100, 200, 400, 800, 1_000, 1_000]);
  expect(exactBackoffMs({ ...backoff, factor: 1.5 }, 2)).toBe(225);
});

test("jitter shortens the delay by up to half, also at the maximum", () => {
  const delays = [0, 0.5, 1].map((chance) => backoffMs(backoff, 9, { float: () => chance }));
  expect(delays).toEqual([500, 750, 1_000]);
});
