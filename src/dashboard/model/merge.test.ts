import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { mergeEdit } from "./merge.ts";

test("changes to different elements of a list are merged, including additions and removals", () => {
  const base = { env: [{ name: "a", value: 1 }, { name: "b" }, { name: "c" }] };
  const ours = { env: [{ name: "a", value: 2 }, { name: "c" }, { name: "d" }] };
  const theirs = { env: [{ name: "a", value: 1, more: 1 }, { name: "b" }, { name: "e" }] };
  expect(mergeEdit<object>(base, ours, theirs)).toEqual({
    value: { env: [{ name: "a", value: 2, more: 1 }, { name: "d" }, { name: "e" }] },
    conflicts: [],
  });
});

test.each([
  [{ args: ["a"] }, { args: ["b"] }, { args: ["a", "c"] }, "args"],
  [{ list: [{ name: "a" }] }, { list: [] }, { list: [{ name: "a", value: 1 }] }, "list[a]"],
  [{}, { data: { v: 1 } }, { data: { v: 2 } }, "data.v"],
])("the user's side of %j wins a conflict", (base, ours, theirs, field) => {
  expect(mergeEdit<object>(base, ours, theirs)).toEqual({ value: ours, conflicts: [field] });
});

test("without a conflict, it does not matter who made which change", async () => {
  const side = fc.dictionary(fc.constantFrom("a", "b"), fc.dictionary(fc.constantFrom("x", "y"), fc.nat(2)), {
    noNullPrototype: true,
  });
  await fc.assert(
    fc.property(side, side, side, (base, ours, theirs) => {
      const one = mergeEdit(base, ours, theirs);
      const other = mergeEdit(base, theirs, ours);
      expect(one.conflicts.toSorted()).toEqual(other.conflicts.toSorted());
      if (one.conflicts.length === 0) expect(one.value).toEqual(other.value);
    }),
    { seed: 113 },
  );
});
