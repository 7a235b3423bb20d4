import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { CompactHashMap } from "./table.ts";

interface Entry {
  readonly key: string;
  readonly version: number;
}

const emptyTable = () => new CompactHashMap<Entry>((entry, key) => entry.key === key);
const sorted = (entries: Iterable<Entry>) => [...entries].sort((a, b) => (a.key < b.key ? -1 : 1));

test("behaves like a Map under any sequence of inserts and deletes", async () => {
  // Few enough keys to repeat, and enough to make the table grow and to cause collisions.
  const step = fc.record({ key: fc.nat(60).map((each) => `key-${each}`), isGone: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 300, size: "max" }), (steps) => {
      const table = emptyTable();
      const model = new Map<string, Entry>();
      for (const [version, { key, isGone }] of steps.entries()) {
        const old = model.get(key);
        if (isGone) {
          expect(table.delete(key)).toBe(old);
          model.delete(key);
        } else {
          const entry = { key, version };
          expect(table.set(key, entry)).toBe(old);
          model.set(key, entry);
        }
      }
      expect(table.size).toBe(model.size);
      expect(sorted(table.values())).toEqual(sorted(model.values()));
      for (let each = 0; each <= 60; each++) expect(table.get(`key-${each}`)).toBe(model.get(`key-${each}`));
    }),
  );
});

test("a slot identifies a key until it is deleted, and is then reused", () => {
  const table = emptyTable();
  const put = (key: string) => void table.set(key, { key, version: 0 });
  for (const key of ["a", "b", "c"]) put(key);
  const slot = table.slotOf("b");
  table.delete("a");
  for (let each = 0; each < 100; each++) put(`other-${each}`);
  expect([table.slotOf("b"), table.at(slot)?.key]).toEqual([slot, "b"]);
  table.delete("b");
  expect([table.slotOf("b"), table.at(slot)]).toEqual([-1, undefined]);
  put("d");
  expect(table.slotOf("d")).toBe(slot);
});
