import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type { StoreCommand } from "./command.ts";
import { Store } from "./store.ts";

const put = (key: string, value: string): StoreCommand => ({
  type: "txn",
  request: { compare: [], success: [{ type: "put", key, value: new TextEncoder().encode(value) }], failure: [] },
});
const remove = (key: string): StoreCommand => ({
  type: "txn",
  request: { compare: [], success: [{ type: "delete", key }], failure: [] },
});

function state(store: Store, revision = 0): string[] {
  const { kvs } = store.range({ key: "\0", rangeEnd: "\0", revision });
  return kvs.map(({ key, value, modRevision }) => `${key}=${new TextDecoder().decode(value)}@${modRevision}`);
}

test("incremental garbage collection does not affect results", () => {
  const store = new Store();
  for (let i = 0; i < 10; i++) store.apply(put("a", `${i}`));
  store.apply(put("b", "x"));
  store.apply(remove("b"));
  store.apply(put("a", "last"));
  const before = [11, 12, 13, 14].map((revision) => state(store, revision));
  expect(store.hasGarbage).toBe(false);
  store.apply({ type: "compact", revision: 11 });
  let steps = 1;
  for (; store.collectGarbage(2); steps++) {
    expect([11, 12, 13, 14].map((revision) => state(store, revision))).toEqual(before);
  }
  expect(steps).toBeGreaterThan(3);
  expect(store.hasGarbage).toBe(false);
  expect([11, 12, 13, 14].map((revision) => state(store, revision))).toEqual(before);
});

test("an export is a consistent view, regardless of concurrent changes", () => {
  const store = new Store();
  for (const key of ["a", "b", "c", "d", "e", "f"]) store.apply(put(key, "old"));
  store.apply({ type: "compact", revision: 7 });
  while (store.collectGarbage(1));
  store.apply(put("a", "new"));
  const moment = state(store);
  const picture = store.export();
  const seen: string[] = [];
  const meddling: StoreCommand[] = [
    remove("e"),
    put("bb", "later"),
    remove("b"),
    put("b", "back"),
    { type: "compact", revision: 11 },
    remove("f"),
  ];
  for (let after: string | undefined = ""; after !== undefined;) {
    const page = picture.base(after, 1);
    seen.push(...page.kvs.map(({ key }) => key));
    after = page.next;
    const command = meddling.shift();
    if (command !== undefined) expect(store.apply(command).type).not.toBe("refused");
    expect(store.collectGarbage(100)).toBe(false);
  }
  expect(seen).toEqual(["a", "b", "c", "d", "e", "f"]);
  const copy = Store.restore(picture);
  for (const kv of picture.base("", 100).kvs) copy.restoreBase(kv);
  for (let at = 7; at <= picture.revision; at++) copy.restoreRevision(picture.events(at));
  expect(state(copy)).toEqual(moment);
  expect(store.hasGarbage).toBe(false);
  picture.release();
  picture.release();
  expect(store.hasGarbage).toBe(true);
});

test("a key that is put and deleted in one revision emits both a put and a delete event", () => {
  const store = new Store();
  store.apply(put("a", "old"));
  const nested = (type: "put" | "delete") =>
    ({
      type: "txn",
      compare: [],
      success: [type === "put" ? { type, key: "a", value: Uint8Array.of(1) } : { type, key: "a" }],
      failure: [],
    }) as const;
  const applied = store.apply({
    type: "txn",
    request: { compare: [], success: [nested("put"), nested("delete")], failure: [] },
  });
  expect(applied.events.map(({ type, prevKv }) => [type, prevKv?.modRevision])).toEqual([
    ["put", 2],
    ["delete", 2],
  ]);
  expect([state(store), state(store, 2), store.revision]).toEqual([[], ["a=old@2"], 3]);
});

test("a page at an earlier revision has the keys and the count that it had then", async () => {
  const key = fc.nat(60).map((number) => `k${number}`);
  const op = fc.oneof(
    key.map((key) => ({ type: "put", key, value: new Uint8Array(1) }) as const),
    key.map((key) => ({ type: "delete", key }) as const),
    key.map((key) => ({ type: "delete", key, rangeEnd: `${key}2` }) as const),
  );
  const ops = fc.array(op, { minLength: 1, maxLength: 3 });
  await fc.assert(
    fc.property(fc.array(ops, { maxLength: 8 }), ops, key, fc.nat(5), (commands, last, from, limit) => {
      const store = new Store();
      for (let number = 0; number < 50; number++) store.apply(put(`k${number}`, ""));
      const request = { key: from, rangeEnd: "k7", limit, countOnly: limit === 5 };
      const { revision, ...expected } = store.range(request);
      store.apply({ type: "compact", revision });
      for (const success of commands) store.apply({ type: "txn", request: { compare: [], success, failure: [] } });
      while (store.collectGarbage(100));
      expect(store.range({ ...request, revision })).toMatchObject(expected);

      const success = [last[0]!, { type: "range", ...request, revision } as const];
      const result = store.apply({ type: "txn", request: { compare: [], success, failure: [] } });
      expect(result).toMatchObject({ response: { responses: [{}, expected] } });
    }),
    { seed: 1, numRuns: 500 },
  );
});
