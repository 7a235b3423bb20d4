import { expect, test } from "bun:test";
import { Store } from "./store.ts";
import type { StoreCommand } from "./command.ts";
import type { Op } from "./storage.ts";

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const txn = (...success: Op[]): StoreCommand => ({ type: "txn", request: { compare: [], success, failure: [] } });
const put = (key: string, value: string, lease = 0): Op => ({ type: "put", key, value: bytes(value), lease });

function storeOf(...commands: readonly StoreCommand[]): Store {
  const store = new Store();
  for (const command of commands) expect(store.apply(command).type).not.toBe("refused");
  return store;
}

test("digests match exactly when store states match", () => {
  const digests = [
    storeOf(),
    storeOf(txn(put("a", "1"))),
    storeOf(txn(put("a", "2"))),
    storeOf(txn(put("b", "1"))),
    storeOf(txn(put("a", "1")), txn(put("a", "1"))),
    storeOf(txn(put("a", "1"), put("b", "1"))),
    storeOf(txn(put("a", "1")), txn({ type: "delete", key: "a" })),
    storeOf(txn(put("a", "1")), { type: "compact", revision: 2 }),
    storeOf({ type: "leaseGrant", id: 5, ttlSeconds: 9 }, txn(put("a", "1"))),
    storeOf({ type: "leaseGrant", id: 5, ttlSeconds: 9 }, txn(put("a", "1", 5))),
  ].map(({ digest }) => digest);
  expect(new Set(digests).size).toBe(digests.length);
  expect(storeOf(txn(put("b", "1"), put("a", "1"))).digest).toBe(storeOf(txn(put("a", "1"), put("b", "1"))).digest);
  for (const digest of digests) expect(Number.isSafeInteger(digest) && digest >= 0).toBe(true);
});

test("a restored state has the digest of the original", () => {
  const store = storeOf(
    { type: "leaseGrant", id: 5, ttlSeconds: 9 },
    txn(put("a", "1", 5), put("b", "1")),
    txn(put("b", "2")),
    txn({ type: "delete", key: "b" }, put("c", "x".repeat(1_001))),
    { type: "compact", revision: 3 },
    txn(put("b", "3")),
  );
  const picture = store.export();
  const restored = Store.restore(picture);
  for (const kv of picture.base("", 1_000).kvs) restored.restoreBase(kv);
  for (let revision = picture.compactRevision; revision <= picture.revision; revision++) {
    restored.restoreRevision(picture.events(revision));
  }
  expect(picture.digest).toBe(store.digest);
  expect(restored.digest).toBe(store.digest);
});
