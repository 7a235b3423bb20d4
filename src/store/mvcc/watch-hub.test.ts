import { expect, test } from "bun:test";
import type { StoreCommand } from "./command.ts";
import { Store } from "./store.ts";
import { WatchHub } from "./watch-hub.ts";

const put = (key: string): StoreCommand => ({
  type: "txn",
  request: { compare: [], success: [{ type: "put", key, value: new Uint8Array(0) }], failure: [] },
});

function setUp() {
  const store = new Store();
  const errors: unknown[] = [];
  const hub = new WatchHub(store, { onSinkError: (error) => errors.push(error) });
  const seen: string[] = [];
  const watch = (name: string, key: string, startRevision = 0) =>
    hub.watch(
      { key, rangeEnd: "\0", startRevision },
      {
        onEvents: (events, revision) =>
          seen.push(`${name} ${events.map(({ kv }) => kv.modRevision).join(",")} to ${revision}`),
        onClosed: (reason) => seen.push(`${name} ${reason?.type}`),
      },
    );
  return { store, hub, seen, watch, errors };
}

test("unsynced watches share a replay budget, then switch to live events without gaps or duplicates", () => {
  const { store, hub, seen, watch } = setUp();
  for (let i = 0; i < 5; i++) store.apply(put("a"));
  hub.publish();
  watch("one", "a", 2);
  watch("two", "a", 4);
  expect(hub.catchUp(2)).toBe(true);
  store.apply(put("a"));
  hub.publish();
  expect(hub.catchUp(2)).toBe(true);
  while (hub.catchUp(2));
  store.apply(put("a"));
  hub.publish();
  expect(seen.filter((line) => line.startsWith("one"))).toEqual([
    "one 2,3 to 3",
    "one 4,5 to 5",
    "one 6,7 to 7",
    "one 8 to 8",
  ]);
  expect(seen.filter((line) => line.startsWith("two"))).toEqual(["two 4,5 to 5", "two 6,7 to 7", "two 8 to 8"]);
});

test("an unsynced watch is closed if its next revision is compacted", () => {
  const { store, hub, seen, watch } = setUp();
  for (let i = 0; i < 5; i++) store.apply(put("a"));
  hub.publish();
  watch("slow", "a", 2);
  hub.catchUp(2);
  store.apply({ type: "compact", revision: 6 });
  store.collectGarbage(100);
  hub.catchUp(100);
  expect(seen).toEqual(["slow 2,3 to 3", "slow Compacted"]);
  expect(hub.hasUnsynced).toBe(false);
});

test("revisions applied together are delivered together", () => {
  const { store, hub, seen, watch } = setUp();
  watch("all", "a");
  watch("later", "z");
  for (const key of ["a", "b", "c"]) store.apply(put(key));
  hub.publish();
  hub.publish();
  expect(seen).toEqual(["all 2,3,4 to 4"]);
});

test("a watch canceled from another watch's callback receives no further events", () => {
  const { store, hub, seen, watch } = setUp();
  const victim = { cancel: () => {} };
  hub.watch({ key: "a" }, { onEvents: () => victim.cancel(), onClosed: () => {} });
  victim.cancel = watch("victim", "a").cancel;
  store.apply(put("a"));
  hub.publish();
  expect(seen).toEqual([]);
});
