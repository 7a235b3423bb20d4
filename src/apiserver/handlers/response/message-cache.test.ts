import { expect, test } from "bun:test";
import { kinds } from "#api/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { CacheEntry } from "../../cache/entry.ts";
import { ProtobufMessageCache } from "./message-cache.ts";

const newEntry = () => new CacheEntry({ key: "k", namespace: "", name: "n", value: new Uint8Array(), revision: 1 });

test("caches a message per entry and version, for a minute, up to the size limit", async () => {
  const world = createFakeWorld();
  const cache = new ProtobufMessageCache(world.clock);
  const isKept = (entry: CacheEntry, definition = kinds.events, bytes = 1) => {
    const fresh = new Uint8Array(bytes);
    return cache.get(definition, entry, () => fresh) !== fresh;
  };
  const entry = newEntry();
  const large = newEntry();
  expect([isKept(entry), isKept(entry), isKept(newEntry()), isKept(entry, kinds.newEvents as never)]).toEqual([
    false,
    true,
    false,
    false,
  ]);
  isKept(large, kinds.events, 33 * 1024 * 1024);
  expect(isKept(large)).toBe(false);
  await world.advance(60_000);
  expect(isKept(entry)).toBe(false);
});
