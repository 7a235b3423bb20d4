import { cloneJson, type JsonObject } from "#lib/base/index.ts";
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { applyMergePatch } from "./merge-patch.ts";
import { threeWayPatch } from "./three-way.ts";

/** RFC 7386, appendix A. */
const cases: [original: unknown, patch: unknown, result: unknown][] = [
  [{ a: "b" }, { a: "c" }, { a: "c" }],
  [{ a: "b" }, { b: "c" }, { a: "b", b: "c" }],
  [{ a: "b" }, { a: null }, {}],
  [{ a: "b", b: "c" }, { a: null }, { b: "c" }],
  [{ a: ["b"] }, { a: "c" }, { a: "c" }],
  [{ a: "c" }, { a: ["b"] }, { a: ["b"] }],
  [{ a: { b: "c" } }, { a: { b: "d", c: null } }, { a: { b: "d" } }],
  [{ a: [{ b: "c" }] }, { a: [1] }, { a: [1] }],
  [
    ["a", "b"],
    ["c", "d"],
    ["c", "d"],
  ],
  [{ a: "b" }, ["c"], ["c"]],
  [{ a: "foo" }, null, null],
  [{ e: null }, { a: 1 }, { e: null, a: 1 }],
  [[1, 2], { a: "b", c: null }, { a: "b" }],
  [{}, { a: { bb: { ccc: null } } }, { a: { bb: {} } }],
];

test.each(cases)("%j patched with %j is %j", (original, patch, result) => {
  expect(applyMergePatch(cloneJson(original), patch)).toEqual(result as object);
});

const object = fc
  .object({ maxDepth: 3, key: fc.constantFrom("a", "b", "c", "d"), values: [fc.integer(), fc.string()] })
  .map((each) => cloneJson(each) as JsonObject);

test("applying a generated merge patch yields the target object", async () => {
  await fc.assert(
    fc.property(object, object, (original, modified) => {
      const patch = threeWayPatch({ original, modified, current: original }, undefined);
      expect(applyMergePatch(cloneJson(original), patch)).toEqual(modified);
    }),
  );
});

test("a three-way merge keeps other clients' fields and removes fields that are no longer applied", () => {
  const input = {
    original: { spec: { a: 1, b: 1 } },
    modified: { spec: { a: 2 } },
    current: { spec: { a: 1, b: 1, c: 1 }, status: {} },
  };
  expect(threeWayPatch(input, undefined)).toEqual({ spec: { a: 2, b: null } });
});
