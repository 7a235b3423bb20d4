import { cloneJson } from "#lib/base/index.ts";
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { createPatch } from "rfc6902";
import { PatchError } from "./errors.ts";
import { applyJsonPatch, parseJsonPatch } from "./json-patch.ts";

function apply(document: unknown, ...operations: unknown[]): unknown {
  return applyJsonPatch(cloneJson(document), parseJsonPatch(operations));
}

function code(run: () => unknown): number | undefined {
  try {
    run();
    return undefined;
  } catch (error) {
    if (error instanceof PatchError) return error.code;
    throw error;
  }
}

describe("operations", () => {
  const cases: [name: string, document: unknown, operation: object, expected: unknown][] = [
    ["add a member", { a: 1 }, { op: "add", path: "/b", value: 2 }, { a: 1, b: 2 }],
    ["add replaces", { a: 1 }, { op: "add", path: "/a", value: 2 }, { a: 2 }],
    ["add inserts", [1, 3], { op: "add", path: "/1", value: 2 }, [1, 2, 3]],
    ["add appends with -", [1], { op: "add", path: "/-", value: 2 }, [1, 2]],
    ["add appends at the end", [1], { op: "add", path: "/1", value: 2 }, [1, 2]],
    ["add counts from the end", [1, 2], { op: "add", path: "/-1", value: 3 }, [1, 2, 3]],
    ["remove counts from the end", [1, 2], { op: "remove", path: "/-1" }, [1]],
    ["replace counts from the end", [1, 2], { op: "replace", path: "/-2", value: 0 }, [0, 2]],
    ["replace adds what is missing", {}, { op: "replace", path: "/a", value: 1 }, { a: 1 }],
    ["replace the whole document", { a: 1 }, { op: "replace", path: "", value: { b: 1 } }, { b: 1 }],
    ["move", { a: { b: 1 } }, { op: "move", from: "/a/b", path: "/c" }, { a: {}, c: 1 }],
    ["copy", { a: [1] }, { op: "copy", from: "/a", path: "/b" }, { a: [1], b: [1] }],
    ["test", { a: [1, { b: null }] }, { op: "test", path: "/a", value: [1, { b: null }] }, { a: [1, { b: null }] }],
    ["test a missing member for null", { a: 1 }, { op: "test", path: "/b", value: null }, { a: 1 }],
    ["escapes", { "a/b": 1, "m~n": 2 }, { op: "remove", path: "/a~1b" }, { "m~n": 2 }],
    ["inherited properties are not members", {}, { op: "test", path: "/constructor", value: null }, {}],
  ];
  for (const [name, document, operation, expected] of cases) {
    test(`applies the operation: ${name}`, () => expect(apply(document, operation)).toEqual(expected));
  }

  const refused: [name: string, document: unknown, operation: unknown, code: 400 | 422][] = [
    ["removing a missing value", {}, { op: "remove", path: "/a" }, 422],
    ["an index past the end", [1], { op: "remove", path: "/1" }, 422],
    ["an index too far back", [1], { op: "remove", path: "/-2" }, 422],
    ["an index that is not a number", [1], { op: "replace", path: "/x", value: 1 }, 422],
    ["a path through a scalar", { a: 1 }, { op: "add", path: "/a/b", value: 1 }, 422],
    ["a failed test", { a: 1 }, { op: "test", path: "/a", value: 2 }, 422],
    ["an unknown operation", {}, { op: "merge", path: "/a" }, 422],
    ["add without a value", {}, { op: "add", path: "/a" }, 422],
    ["an operation without a path", {}, { op: "add" }, 400],
    ["an operation that is not an object", {}, "add", 400],
  ];
  for (const [name, document, operation, expected] of refused) {
    test(`rejects ${name}`, () => expect(code(() => apply(document, operation))).toBe(expected));
  }

  test("values in the patch are copied", () => {
    const patch = parseJsonPatch([
      { op: "add", path: "/a", value: [] },
      { op: "add", path: "/b", value: {} },
      { op: "add", path: "/a/-", value: 1 },
    ]);
    expect(applyJsonPatch({}, patch)).toEqual({ a: [1], b: {} });
    expect(applyJsonPatch({}, patch)).toEqual({ a: [1], b: {} });
  });

  test("limits the number of values that copy operations can add", () => {
    const doublings = (length: number) => Array.from({ length }, () => ({ op: "copy", from: "/a", path: "/a/-" }));
    expect(code(() => apply({ a: [] }, ...doublings(17)))).toBe(422);
    expect(() => apply({ a: [] }, ...doublings(16))).not.toThrow();
  });

  test("limits the bytes that copy operations can add", () => {
    const document = { a: ["x".repeat(1000)] };
    const operations = Array.from({ length: 40 }, () => ({ op: "copy", from: "/a", path: "/a/-" }));
    expect(code(() => apply(document, ...operations))).toBe(422);
  });
});

test("applies patches that another implementation created", async () => {
  const json = fc.object({ maxDepth: 3, values: [fc.string(), fc.integer(), fc.boolean(), fc.constant(null)] });
  await fc.assert(
    fc.property(json, json, (before, after) => {
      const left: unknown = JSON.parse(JSON.stringify(before));
      const right: unknown = JSON.parse(JSON.stringify(after));
      expect(apply(left, ...createPatch(left, right))).toEqual(right as object);
    }),
    { numRuns: 300 },
  );
});
