import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { checkFieldSelector, exactFieldValue, fieldsMatch, formatFieldSelector, parseFieldSelector } from "./fields.ts";

const requirement = fc.record({
  field: fc.constantFrom("metadata.name", "spec.nodeName", "status.phase"),
  operator: fc.constantFrom("=" as const, "!=" as const),
  value: fc.string({ unit: fc.constantFrom("a", "b", "=", ",", "\\", "!", " ") }),
});

test("field selectors round-trip with arbitrary values", async () => {
  await fc.assert(
    fc.property(fc.array(requirement, { maxLength: 3 }), (list) => {
      const sorted = list.sort((a, b) => (a.field < b.field ? -1 : a.field > b.field ? 1 : 0));
      expect(parseFieldSelector(formatFieldSelector(sorted))).toEqual(sorted);
    }),
  );
});

test("all terms must match, and an unknown field is empty", () => {
  const selector = parseFieldSelector("spec.nodeName=n1,status.phase!=Failed");
  expect(fieldsMatch(selector, { "spec.nodeName": "n1", "status.phase": "Running" })).toBe(true);
  expect(fieldsMatch(selector, { "spec.nodeName": "n1", "status.phase": "Failed" })).toBe(false);
  expect(fieldsMatch(selector, { "status.phase": "Running" })).toBe(false);
  expect(fieldsMatch(parseFieldSelector("spec.nodeName="), {})).toBe(true);
  expect(fieldsMatch([], {})).toBe(true);
});

test("accepts == and empty terms, and finds the value that a selector requires", () => {
  expect(parseFieldSelector("a==b,")).toEqual([{ field: "a", operator: "=", value: "b" }]);
  expect(exactFieldValue(parseFieldSelector("metadata.name=x"), "metadata.name")).toBe("x");
  expect(exactFieldValue(parseFieldSelector("metadata.name!=x"), "metadata.name")).toBeUndefined();
});

test("errors are BadRequest with upstream's messages", () => {
  expect(() => parseFieldSelector("a")).toThrow("invalid selector: 'a'; can't understand 'a'");
  expect(() => parseFieldSelector("a=b=c")).toThrow("invalid field selector");
  const supported = new Set(["spec.nodeName"]);
  expect(() => checkFieldSelector(parseFieldSelector("spec.foo=x"), supported)).toThrow(
    "field label not supported: spec.foo",
  );
  checkFieldSelector(parseFieldSelector("metadata.name=x,spec.nodeName=y"), supported);
});
