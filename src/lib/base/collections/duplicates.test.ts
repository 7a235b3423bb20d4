import { expect, test } from "bun:test";
import { firstIndexByElement, duplicateChecker } from "./duplicates.ts";

test("an element counts as a duplicate if it equals an earlier element", () => {
  const list = ["a", "b", "a", "", "", "b"];
  const isRepeated = duplicateChecker(list);
  expect(list.map((_, index) => isRepeated(index))).toEqual([false, false, true, false, true, true]);
  expect([...firstIndexByElement(list)]).toEqual([
    ["a", 0],
    ["b", 1],
    ["", 3],
  ]);
});
