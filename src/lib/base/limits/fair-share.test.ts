import { expect, test } from "bun:test";
import { fairOrder, fairShare } from "./fair-share.ts";

const ownerOf = (item: string) => item[0];

test.each([
  [0, ""],
  [3, "a1,b1,c1"],
  [5, "a1,a2,b1,b2,c1"],
  [9, "a1,a2,a3,b1,b2,c1"],
])("a share of %d items is %j", (count, expected) => {
  expect(fairShare(["a1", "a2", "a3", "b1", "b2", "c1"], count, ownerOf).join()).toBe(expected);
});

test("a large item waits for the small items of other owners", () => {
  expect(fairOrder(["aaaaa", "a", "b1", "b2"], ownerOf, ({ length }) => length)).toEqual(["b1", "b2", "aaaaa", "a"]);
});
