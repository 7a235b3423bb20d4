import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { OrderedIndex } from "./ordered-index.ts";

interface Item {
  readonly key: string;
}

const keys = fc.uniqueArray(
  fc.nat({ max: 5_000 }).map((n) => n.toString(36)),
  { maxLength: 3_000, size: "max" },
);

function scan(index: OrderedIndex<Item>, from: string, to: string | undefined, limit = Infinity): string[] {
  const seen: string[] = [];
  index.scan(from, to, ({ key }) => seen.push(key) < limit);
  return seen;
}

test("stays sorted through inserts and removals in any order", async () => {
  let largest = 0;
  await fc.assert(
    fc.property(keys, fc.nat(3_000), fc.string(), fc.option(fc.string(), { nil: undefined }), (list, cut, from, to) => {
      const index = new OrderedIndex<Item>();
      for (const key of list) index.insert({ key });
      for (const key of list.slice(0, cut)) index.remove(key);
      const kept = list.slice(cut).sort();
      largest = Math.max(largest, kept.length);
      expect(index.size).toBe(kept.length);
      expect(scan(index, "", undefined)).toEqual(kept);
      const expected = kept.filter((key) => key >= from && (to === undefined || key < to));
      expect(scan(index, from, to)).toEqual(expected);
      expect(index.count(from, to)).toBe(expected.length);
      expect(scan(index, from, to, 3)).toEqual(expected.slice(0, 3));
    }),
    { numRuns: 200 },
  );
  // The test must span several chunks to exercise their boundaries.
  expect(largest).toBeGreaterThan(1_500);
});

test("handles ascending and descending keys", () => {
  const ascending = Array.from({ length: 5_000 }, (_, i) => `${i}`.padStart(5, "0"));
  for (const list of [ascending, ascending.toReversed()]) {
    const index = new OrderedIndex<Item>();
    for (const key of list) index.insert({ key });
    expect(scan(index, "", undefined)).toEqual(ascending);
    expect(index.count("01000", "04000")).toBe(3_000);
  }
});

test("the index contains no duplicate keys", () => {
  const index = new OrderedIndex<Item>();
  index.insert({ key: "a" });
  expect(() => index.insert({ key: "a" })).toThrow("twice");
  expect(() => index.remove("b")).toThrow("absent");
});
