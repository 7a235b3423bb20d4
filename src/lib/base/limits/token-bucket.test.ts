import { expect, test } from "bun:test";
import { TokenBucket } from "./token-bucket.ts";

test("allows a burst, then limits to the refill rate", () => {
  const bucket = new TokenBucket({ perSecond: 2, burst: 3 }, 0);
  expect([0, 0, 0, 0].map((at) => bucket.take(at))).toEqual([true, true, true, false]);
  expect(bucket.waitMs(0)).toBe(500);
  expect([499, 500, 501, 1_000].map((at) => bucket.take(at))).toEqual([false, true, false, true]);
  expect(bucket.waitMs(60_000)).toBe(0);
  expect([1, 2, 3, 4].map(() => bucket.take(60_000))).toEqual([true, true, true, false]);
});
