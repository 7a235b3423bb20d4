import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import type { KubeObject } from "#api/index.ts";
import { InformerCache } from "./informer-cache.ts";
import type { InformerChange } from "../types.ts";

const object = (name: string, version: number, color = "red", uid = `uid-${name}`): KubeObject => ({
  metadata: { name, namespace: "ns", uid, resourceVersion: String(version), labels: { color } },
});
const shown = (changes: readonly InformerChange<KubeObject>[]) =>
  changes.map((each) => `${each.type} ${each.object.metadata.name}`);
/** Does what an informer does with a new list. */
const replace = (cache: InformerCache<KubeObject>, objects: readonly KubeObject[]) => [
  ...cache.retain(objects),
  ...objects.flatMap((each) => cache.put(each)),
];

describe("InformerCache", () => {
  test("a relist reports deleted, added and changed objects only", () => {
    const cache = new InformerCache();
    replace(cache, [object("a", 1), object("b", 1), object("c", 1)]);
    expect(shown(replace(cache, [object("b", 1), object("c", 2), object("d", 3)]))).toEqual([
      "deleted a",
      "updated c",
      "added d",
    ]);
  });

  test("an object that was deleted and created again is reported as deleted and added", () => {
    const cache = new InformerCache();
    cache.put(object("a", 1));
    expect(shown(cache.put(object("a", 5, "red", "another")))).toEqual(["deleted a", "added a"]);
  });

  test("an unchanged resourceVersion and the deletion of an unknown object produce no changes", () => {
    const cache = new InformerCache();
    cache.put(object("a", 1));
    expect([cache.put(object("a", 1)), cache.delete(object("b", 1))]).toEqual([[], []]);
  });

  test("cached objects and indexes match a replay of all changes", async () => {
    const step = fc.record({
      name: fc.constantFrom("a", "b", "c"),
      color: fc.constantFrom("red", "green"),
      type: fc.constantFrom("put", "delete", "replace"),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        const cache = new InformerCache<KubeObject>();
        cache.addIndex("color", (each) => [each.metadata.labels!["color"]!]);
        const model = new Map<string, KubeObject>();
        const told = new Map<string, KubeObject>();
        for (const [index, { name, color, type }] of steps.entries()) {
          const next = object(name, index + 1, color);
          let changes: readonly InformerChange<KubeObject>[];
          if (type === "delete") {
            changes = cache.delete(next);
            model.delete(name);
          } else {
            changes = type === "put" ? cache.put(next) : replace(cache, [next]);
            if (type === "replace") model.clear();
            model.set(name, next);
          }
          for (const change of changes) {
            if (change.type === "deleted") told.delete(change.object.metadata.name!);
            else told.set(change.object.metadata.name!, change.object);
          }
          const byName = (of: Iterable<KubeObject>) =>
            [...of].sort((a, b) => (a.metadata.name! < b.metadata.name! ? -1 : 1));
          expect(byName(cache.values())).toEqual(byName(model.values()));
          expect(byName(told.values())).toEqual(byName(model.values()));
          for (const each of ["red", "green"]) {
            expect(byName(cache.byIndex("color", each))).toEqual(
              byName([...model.values()].filter((one) => one.metadata.labels!["color"] === each)),
            );
          }
        }
      }),
    );
  });
});
