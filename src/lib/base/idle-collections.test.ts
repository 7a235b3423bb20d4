import { expect, test } from "bun:test";
import { IdleCollections } from "./idle-collections.ts";

function createThread() {
  const collections = new IdleCollections();
  /** Returns the number of collections in half an hour. */
  return (megabytes: number, { heapMegabytes = 30, busyShare = 0.02 } = {}): number => {
    const usage = { processBytes: megabytes * 2 ** 20, heapBytes: heapMegabytes * 2 ** 20, busyShare };
    return Array.from({ length: 30 }).filter(() => collections.isDue(usage)).length;
  };
}

test("a thread collects for some minutes after each growth, and then no more", () => {
  const collectionsAt = createThread();
  expect([50, 60, 190, 70, 80, 90].map((megabytes) => collectionsAt(megabytes))).toEqual([12, 0, 12, 0, 0, 12]);
});

test("a busy process and a large heap are not stopped, and the collections follow later", () => {
  const collectionsAt = createThread();
  expect(collectionsAt(900, { busyShare: 0.5 })).toBe(0);
  expect(collectionsAt(900, { heapMegabytes: 600 })).toBe(0);
  expect(collectionsAt(900)).toBe(12);
});
