import { expect, test } from "bun:test";
import { jsonNumber, parseJson } from "./int64.ts";

test.each([
  ["9007199254740991", 2 ** 53 - 1],
  ["9007199254740992", 2n ** 53n],
  ["-9007199254740993", -(2n ** 53n) - 1n],
  ["9223372036854775807", 2n ** 63n - 1n],
  ["-9223372036854775808", -(2n ** 63n)],
  ["9223372036854776000", 2 ** 63],
  ["0.30000000000000004", 0.1 + 0.2],
  ['"x: 9007199254740993, y"', "x: 9007199254740993, y"],
])("%s round-trips at any position in the text", (literal, value) => {
  expect(parseJson(literal)).toBe(value);
  for (let length = 0; length < 40; length++) {
    const key = "1".repeat(length);
    const text = `{"${key}":[${literal}]}`;
    expect(parseJson(text)).toEqual({ [key]: [value] });
    expect(JSON.stringify(parseJson(text))).toBe(text);
  }
});

test.each([0.5, 1e18, 2 ** 62, 2 ** 63, -(2 ** 63), 1e300])(
  "the double %d has the same representation as when it is parsed",
  (value) => {
    expect<unknown>(jsonNumber(value)).toBe(parseJson(JSON.stringify(value)));
    expect(Number(jsonNumber(value))).toBe(value);
  },
);
