import { describe, expect, test } from "bun:test";
import { parseDuration } from "./duration.ts";
import { compareFields, parseFieldPath } from "./field-path.ts";

describe("durations", () => {
  const cases = { "0": 0, "90s": 90_000, "5m": 300_000, "1h30m": 5_400_000, "1.5s": 1500, "500ms": 500, "-1s": -1000 };
  for (const [text, ms] of Object.entries(cases)) test(`parses ${text}`, () => expect(parseDuration(text)).toBe(ms));
  for (const text of ["", "5", "5 m", "m5", "5d", "1m x"]) {
    test(`${JSON.stringify(text)} is rejected`, () => expect(() => parseDuration(text)).toThrow("is not a duration"));
  }
});

describe("field paths", () => {
  const object = { metadata: { labels: { "a.b/c": "label" } }, status: { conditions: [{ type: "Ready" }], count: 3 } };
  const cases: readonly (readonly [string, unknown])[] = [
    ["{.status.count}", 3],
    [".status.count", 3],
    ["status.count", 3],
    ["{.status.conditions[0].type}", "Ready"],
    [".metadata.labels.a\\.b/c", "label"],
    ["{.metadata.labels['a.b/c']}", "label"],
    [".status.nothing.at.all", undefined],
    [".status.toString", undefined],
  ];
  for (const [path, value] of cases)
    test(`resolves ${path}`, () => expect(parseFieldPath(path)(object)[0]).toBe(value as never));
  for (const path of ["{range .x}", ".a[x]"]) {
    test(`${path} is rejected`, () => expect(() => parseFieldPath(path)).toThrow("is not a JSONPath expression"));
  }

  test("sorting puts missing values first and uses natural order for numbers", () => {
    expect([10, undefined, 9].toSorted(compareFields)).toEqual([9, 10, undefined]);
    expect(compareFields(undefined, 1)).toBeLessThan(0);
    expect(["web-10", "web-9", "api"].toSorted(compareFields)).toEqual(["api", "web-9", "web-10"]);
  });
});
