import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type { KubeObject } from "#api/index.ts";
import { SubtreeInterner } from "./subtree-interner.ts";

const owned = (name: string, rest: object): KubeObject => ({
  metadata: { name, ownerReferences: [{ apiVersion: "v1", kind: "K", name: "o", uid: "u" }] },
  ...rest,
});
const copy = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T;

test("objects with the same owner share identical subtrees", () => {
  const sharing = new SubtreeInterner();
  const a = sharing.share(owned("a", { spec: { list: [{ x: 1 }, { y: 1 }], node: "n1" } }), 100) as never as {
    spec: never;
  };
  const b = sharing.share(owned("b", { spec: { list: [{ x: 1 }, { y: 2 }], node: "n1" } }), 100) as never as {
    spec: never;
  };
  expect(b).toEqual(owned("b", { spec: { list: [{ x: 1 }, { y: 2 }], node: "n1" } }) as never);
  expect((b.spec as { list: object[] }).list[0]).toBe((a.spec as { list: object[] }).list[0]);
});

test("interning never changes an object's content", async () => {
  const json = fc.dictionary(fc.constantFrom("a", "b", "constructor", "0"), fc.jsonValue({ maxDepth: 3 }));
  await fc.assert(
    fc.property(fc.array(json, { minLength: 2, maxLength: 4 }), (values) => {
      const sharing = new SubtreeInterner();
      const given = values.map((spec, index) => copy(owned(`n${index}`, { spec })));
      const before = copy(given);
      expect(given.map((each) => sharing.share(each, 100))).toEqual(before);
    }),
    { numRuns: 300 },
  );
});
