import { heapStats } from "bun:jsc";
import { expect, test } from "bun:test";
import { Cache, cacheBytesByName, type CacheOptions, expireCaches, expiryIntervalMs } from "./cache.ts";

/** Each value is its own size in bytes. */
const newCache = (options: Partial<CacheOptions<string, number>> = {}) =>
  new Cache<string, number>({ name: "test", bytesMax: 10_000, ageMs: 60_000, bytesOf: (bytes) => bytes, ...options });

const keysOf = (cache: Cache<string, number>) => ["a", "b", "c", "d"].filter((key) => cache.get(key) !== undefined);

test("the least recently used entry is evicted when the size limit is exceeded", () => {
  const cache = newCache();
  cache.set("a", 4_000);
  cache.set("b", 4_000);
  cache.get("a");
  cache.set("c", 4_000);
  expect(keysOf(cache)).toEqual(["a", "c"]);
});

test("the least recently used entry is evicted when the entry limit is exceeded", () => {
  const cache = newCache({ entriesMax: 2 });
  for (const key of ["a", "b", "a", "c"]) cache.getOrCreate(key, () => 1);
  expect(keysOf(cache)).toEqual(["a", "c"]);
});

test("an entry larger than the cache is not stored and evicts nothing, even if only its key is large", () => {
  const cache = newCache();
  cache.set("a", 1);
  expect(cache.getOrCreate("b", () => 10_001)).toBe(10_001);
  cache.set("k".repeat(10_000), 1);
  expect(keysOf(cache)).toEqual(["a"]);
  expect(cache.size).toBe(1);
});

test("idle entries expire without being read, and entries in use are kept", () => {
  const cache = newCache({ ageMs: 2 * expiryIntervalMs });
  cache.set("a", 1);
  cache.set("b", 1);
  const sizes = [1, 2, 3, 4, 5, 6].map((round) => {
    if (round <= 4) cache.get("a");
    expireCaches();
    return cache.size;
  });
  expect(sizes).toEqual([2, 2, 1, 1, 1, 0]);
  expect(cache.bytes).toBe(0);
});

test("the last-key fast path never returns a stale value", () => {
  const cache = newCache();
  const changes = [() => cache.set("a", 2), () => cache.delete("a"), () => cache.clear(), () => cache.set("b", 9_850)];
  const seen = changes.map((change) => {
    cache.set("a", 1);
    cache.get("a");
    change();
    return cache.get("a");
  });
  expect(seen).toEqual([2, undefined, undefined, undefined]);
});

test("sizes of caches with the same name are summed, even after one is cleared", () => {
  const first = newCache({ name: "twins" });
  const second = newCache({ name: "twins" });
  first.set("a", 1);
  first.clear();
  first.set("a", 1_000);
  second.set("a", 2_000);
  expect(first.bytes).toBeGreaterThan(1_000);
  expect(cacheBytesByName().get("twins")).toBe(first.bytes + second.bytes);
});

test("a key sliced from a long string does not retain that string", () => {
  const cache = new Cache<string, string>({ name: "test", bytesMax: 100_000, ageMs: 60_000, bytesOf: () => 0 });
  const heapBytes = () => {
    Bun.gc(true);
    return heapStats().heapSize;
  };
  const before = heapBytes();
  for (let index = 0; index < 100; index++) {
    const text = Buffer.alloc(1_000_000, `${index} `).toString("latin1");
    cache.set(text.slice(0, 60), "value");
    cache.getOrCreate(text.slice(0, 70), (key) => key);
  }
  expect(heapBytes() - before).toBeLessThan(20e6);
  expect(cache.size).toBe(200);
});
