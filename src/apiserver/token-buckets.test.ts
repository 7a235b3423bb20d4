import { expect, test } from "bun:test";
import { TokenBuckets } from "./token-buckets.ts";

test("each key has its own token bucket, with LRU eviction", () => {
  const buckets = new TokenBuckets({ name: "test", rate: { perSecond: 1, burst: 1 }, keysMax: 2 });
  expect(["a", "a", "b", "b"].map((key) => buckets.take(key, 0))).toEqual([true, false, true, false]);
  buckets.take("c", 0);
  expect(["b", "a"].map((key) => buckets.take(key, 0))).toEqual([false, true]);
});
