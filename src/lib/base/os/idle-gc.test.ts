import { expect, test } from "bun:test";
import { IdleGcPolicy } from "./idle-gc.ts";

function createThread() {
  const collections = new IdleGcPolicy();
  /** Returns the number of collections in half an hour. */
  return (megabytes: number, { heapMegabytes = 30, busyShare = 0.02 } = {}): number => {
    const usage = { processBytes: megabytes * 2 ** 20, heapBytes: heapMegabytes * 2 ** 20, busyShare };
    return Array.from({ length: 30 }).filter(() => collections.isDue(usage)).length;
  };
}

test("idle garbage collection runs for a few minutes after the heap grows, then stops", () => {
  const collectionsAt = createThread();
  expect([50, 60, 190, 70, 80, 90].map((megabytes) => collectionsAt(megabytes))).toEqual([12, 0, 12, 0, 0, 12]);
});

test("collections are postponed while the process is busy or the heap is large", () => {
  const collectionsAt = createThread();
  expect(collectionsAt(900, { busyShare: 0.5 })).toBe(0);
  expect(collectionsAt(900, { heapMegabytes: 600 })).toBe(0);
  expect(collectionsAt(900)).toBe(12);
});
