import { expect, test } from "bun:test";
import { equalJson, jsonLength } from "./json.ts";

test("equalJson ignores only key order and undefined properties", () => {
  expect(equalJson({ a: 1, b: [1, { c: null }] }, { b: [1, { c: null }], a: 1 })).toBe(true);
  expect(equalJson({ a: undefined }, {})).toBe(true);
  for (const [left, right] of [
    [{ a: 1 }, { a: 1, b: 2 }],
    [{ a: 1 }, { b: 1 }],
    [
      [1, 2],
      [2, 1],
    ],
    [[], {}],
    [null, {}],
    ["1", 1],
  ]) {
    expect(equalJson(left, right)).toBe(false);
  }
});

test("jsonLength approximates the text length, and stops counting at the maximum", () => {
  const value = { name: "x", list: Array.from({ length: 1000 }, (_, index) => ({ index, text: "some text" })) };
  const { length } = JSON.stringify(value);
  expect(Math.abs(jsonLength(value, Infinity) - length)).toBeLessThan(length / 10);
  expect(jsonLength(value, 100)).toBeLessThan(200);
});
