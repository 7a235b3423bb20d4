/** The contract for every `Storage`. Each case gets an empty store. */
import { describe, expect, test } from "bun:test";
import type { Compare } from "#store/mvcc/index.ts";
import {
  bytes,
  dumpStorage,
  rejectedErrorType,
  put,
  WatchRecorder,
  remove,
  formatKeyValue,
  text,
  write,
} from "./harness.ts";
import type { StorageHarness } from "./harness.ts";

export function storageSuite(name: string, open: () => Promise<StorageHarness>): void {
  describe(`storage: ${name}`, () => {
    ranges(open);
    transactions(open);
    leases(open);
    compaction(open);
    watches(open);
    restarts(open);
  });
}

type Open = () => Promise<StorageHarness>;

function ranges(open: Open): void {
  test("each write increments the revision, and each key records its own revisions", async () => {
    await using harness = await open();
    const { storage } = harness;
    expect(storage.revision).toBe(1);
    expect((await write(storage, put("a", "1"))).revision).toBe(2);
    await write(storage, put("b", "1"));
    await write(storage, put("a", "2"));
    expect(await dumpStorage(storage)).toEqual(["a=2 create 2 mod 4 version 2", "b=1 create 3 mod 3 version 1"]);
    await write(storage, remove("a"));
    await write(storage, put("a", "3"));
    expect(await dumpStorage(storage)).toEqual(["a=3 create 6 mod 6 version 1", "b=1 create 3 mod 3 version 1"]);
    expect(storage.revision).toBe(6);
  });

  test("a range is half open and in byte order; its count does not depend on the limit", async () => {
    await using harness = await open();
    const { storage } = harness;
    for (const key of ["b", "a", "a\xff", "a/2", "a/1", "a0"]) await write(storage, put(key, "x"));
    const keys = async (key: string, rangeEnd?: string, limit = 0): Promise<[string[], number, boolean]> => {
      const { kvs, count, more } = await storage.range({ key, limit, ...(rangeEnd === undefined ? {} : { rangeEnd }) });
      return [kvs.map((kv) => kv.key), count, more];
    };
    expect(await keys("a")).toEqual([["a"], 1, false]);
    expect(await keys("c")).toEqual([[], 0, false]);
    expect(await keys("a/", "a0")).toEqual([["a/1", "a/2"], 2, false]);
    expect(await keys("a", "b")).toEqual([["a", "a/1", "a/2", "a0", "a\xff"], 5, false]);
    expect(await keys("a0", "\0")).toEqual([["a0", "a\xff", "b"], 3, false]);
    expect(await keys("a", "\0", 2)).toEqual([["a", "a/1"], 6, true]);
    expect(await keys("a", "\0", 6)).toEqual([["a", "a/1", "a/2", "a0", "a\xff", "b"], 6, false]);
    expect(await keys("b", "a")).toEqual([[], 0, false]);
    expect(await keys("b", "b")).toEqual([[], 0, false]);
  });

  test("keysOnly leaves out values, countOnly leaves out all key-values", async () => {
    await using harness = await open();
    const { storage } = harness;
    await write(storage, put("a", "1"), put("b", "2"));
    const keysOnly = await storage.range({ key: "a", rangeEnd: "\0", keysOnly: true });
    expect(keysOnly.kvs.map(formatKeyValue)).toEqual(["a= create 2 mod 2 version 1", "b= create 2 mod 2 version 1"]);
    const countOnly = await storage.range({ key: "a", rangeEnd: "\0", countOnly: true, limit: 1 });
    expect(countOnly).toEqual({ kvs: [], count: 2, more: false, revision: 2 });
    expect(await dumpStorage(storage)).toEqual(["a=1 create 2 mod 2 version 1", "b=2 create 2 mod 2 version 1"]);
  });

  test("old revisions can be read until they are compacted", async () => {
    await using harness = await open();
    const { storage } = harness;
    await write(storage, put("a", "1"));
    await write(storage, put("b", "1"));
    await write(storage, remove("a"));
    await write(storage, put("a", "2"));
    expect(await dumpStorage(storage, 2)).toEqual(["a=1 create 2 mod 2 version 1"]);
    expect(await dumpStorage(storage, 3)).toEqual(["a=1 create 2 mod 2 version 1", "b=1 create 3 mod 3 version 1"]);
    expect(await dumpStorage(storage, 4)).toEqual(["b=1 create 3 mod 3 version 1"]);
    expect(await dumpStorage(storage, 1)).toEqual([]);
    expect((await storage.range({ key: "a", revision: 2 })).revision).toBe(5);
    const limited = await storage.range({ key: "a", rangeEnd: "\0", revision: 3, limit: 1 });
    expect([limited.kvs.map((kv) => kv.key), limited.count, limited.more]).toEqual([["a"], 2, true]);
    expect(await rejectedErrorType(storage.range({ key: "a", revision: 6 }))).toBe("FutureRevision");
  });

  test("keys and values are bytes", async () => {
    await using harness = await open();
    const { storage } = harness;
    const key = String.fromCharCode(...Array.from({ length: 256 }, (_, byte) => byte));
    const value = Uint8Array.from({ length: 256 }, (_, byte) => byte);
    await write(storage, { type: "put", key, value });
    const { kvs } = await storage.range({ key });
    expect(kvs[0]?.key).toBe(key);
    expect([...kvs[0]!.value]).toEqual([...value]);
    await expect(write(storage, put("snow ☃", ""))).rejects.toThrow("binary string");
    await expect(write(storage, put("", ""))).rejects.toThrow("empty key");
  });

  test("a request that is too large is rejected", async () => {
    await using harness = await open();
    const { storage } = harness;
    const half: Uint8Array = new Uint8Array(2 * 1024 * 1024);
    const two = [put("a"), put("b")].map((op) => ({ ...op, value: half }));
    expect(await rejectedErrorType(write(storage, ...two))).toBe("TooLarge");
    expect(storage.revision).toBe(1);
    expect((await write(storage, two[0]!)).revision).toBe(2);
  });
}

function transactions(open: Open): void {
  const number = (target: "version" | "createRevision" | "modRevision" | "lease", value: number) => ({ target, value });
  const value = (content: string) => ({ target: "value", value: bytes(content) }) as const;
  // a: create 2, mod 3, version 2, value "m". c: create 4, mod 4, version 1. b does not exist.
  const cases: readonly [string, Omit<Compare, "result">, result: string][] = [
    ["version of an existing key", { key: "a", ...number("version", 2) }, "="],
    ["version, smaller", { key: "a", ...number("version", 3) }, "<"],
    ["version, larger", { key: "a", ...number("version", 1) }, ">"],
    ["createRevision", { key: "a", ...number("createRevision", 2) }, "="],
    ["modRevision", { key: "a", ...number("modRevision", 3) }, "="],
    ["lease of a key without a lease", { key: "a", ...number("lease", 0) }, "="],
    ["value", { key: "a", ...value("m") }, "="],
    ["value, smaller", { key: "a", ...value("n") }, "<"],
    ["value against its prefix", { key: "a", ...value("") }, ">"],
    ["version of an absent key", { key: "b", ...number("version", 0) }, "="],
    ["modRevision of an absent key", { key: "b", ...number("modRevision", 1) }, "<"],
    ["a lower bound on all keys in a range", { key: "a", rangeEnd: "\0", ...number("modRevision", 2) }, ">"],
    ["an empty range", { key: "x", rangeEnd: "z", ...number("createRevision", 0) }, "="],
  ];
  test.each(cases)("a transaction evaluates the comparison: %s", async (_, compare, expected) => {
    await using harness = await open();
    const { storage } = harness;
    await write(storage, put("a", "l"));
    await write(storage, put("a", "m"));
    await write(storage, put("c", "m"));
    const holding: string[] = [];
    for (const result of ["=", "!=", "<", ">"] as const) {
      const request = { compare: [{ ...compare, result } as Compare], success: [], failure: [] };
      if ((await storage.txn(request)).succeeded) holding.push(result);
    }
    expect(holding).toEqual(expected === "=" ? ["="] : ["!=", expected]);
  });

  test("a value comparison fails for a missing key; a range comparison must hold for every key", async () => {
    await using harness = await open();
    const { storage } = harness;
    await write(storage, put("a", "1"), put("b", "2"));
    const succeeds = async (compare: Compare): Promise<boolean> =>
      (await storage.txn({ compare: [compare], success: [], failure: [] })).succeeded;
    for (const result of ["=", "!=", "<", ">"] as const) {
      expect(await succeeds({ key: "x", target: "value", value: bytes(""), result })).toBe(false);
      expect(await succeeds({ key: "x", rangeEnd: "\0", target: "value", value: bytes(""), result })).toBe(false);
    }
    expect(await succeeds({ key: "a", rangeEnd: "c", target: "value", value: bytes("1"), result: "=" })).toBe(false);
    expect(await succeeds({ key: "a", rangeEnd: "c", target: "value", value: bytes("0"), result: ">" })).toBe(true);
  });

  test("a transaction runs one branch in one revision, and reads its own writes", async () => {
    await using harness = await open();
    const { storage } = harness;
    const isAbsent: Compare = { key: "a", target: "version", value: 0, result: "=" };
    const request = {
      compare: [isAbsent],
      success: [put("a", "1"), put("b", "2"), { type: "range", key: "a", rangeEnd: "\0" } as const],
      failure: [remove("a"), { type: "range", key: "a", rangeEnd: "\0", revision: 2 } as const],
    };
    const first = await storage.txn(request);
    expect([first.succeeded, first.revision]).toEqual([true, 2]);
    const seen = first.responses[2];
    expect(seen?.type === "range" && seen.kvs.map(formatKeyValue)).toEqual([
      "a=1 create 2 mod 2 version 1",
      "b=2 create 2 mod 2 version 1",
    ]);
    const second = await storage.txn(request);
    expect([second.succeeded, second.revision]).toEqual([false, 3]);
    const [removed, past] = second.responses;
    expect(removed?.type === "delete" && [removed.deleted, removed.prevKvs.map(formatKeyValue)]).toEqual([
      1,
      ["a=1 create 2 mod 2 version 1"],
    ]);
    expect(past?.type === "range" && past.count).toBe(2);
  });

  test("a no-op request does not increment the revision", async () => {
    await using harness = await open();
    const { storage } = harness;
    expect((await write(storage, remove("a", "\0"))).revision).toBe(1);
    expect((await write(storage)).revision).toBe(1);
    expect((await write(storage, { type: "range", key: "a" })).responses).toEqual([
      { type: "range", kvs: [], count: 0, more: false, revision: 1 },
    ]);
  });

  test("nested transactions evaluate all comparisons before the first write", async () => {
    await using harness = await open();
    const { storage } = harness;
    const isAbsent = (key: string): Compare => ({ key, target: "version", value: 0, result: "=" });
    const response = await write(
      storage,
      put("a", "outer"),
      { type: "txn", compare: [isAbsent("a")], success: [put("b", "then")], failure: [put("b", "else")] },
      { type: "txn", compare: [isAbsent("b")], success: [put("c", "then")], failure: [put("c", "else")] },
    );
    expect(response.responses.map((item) => item.type)).toEqual(["put", "txn", "txn"]);
    expect(await dumpStorage(storage)).toEqual([
      "a=outer create 2 mod 2 version 1",
      "b=then create 2 mod 2 version 1",
      "c=then create 2 mod 2 version 1",
    ]);
  });

  test("a transaction cannot modify a key twice", async () => {
    await using harness = await open();
    const { storage } = harness;
    const nested = (...success: readonly ReturnType<typeof put>[]) =>
      ({ type: "txn", compare: [], success, failure: [put("n", "else")] }) as const;
    expect(await rejectedErrorType(write(storage, put("a"), put("a")))).toBe("DuplicateKey");
    expect(await rejectedErrorType(write(storage, put("a"), remove("a")))).toBe("DuplicateKey");
    expect(await rejectedErrorType(write(storage, remove("a", "c"), put("b")))).toBe("DuplicateKey");
    expect(await rejectedErrorType(write(storage, put("a"), nested(put("a"))))).toBe("DuplicateKey");
    expect(await rejectedErrorType(write(storage, nested(put("a")), nested(put("b"))))).toBe("DuplicateKey");
    expect(await rejectedErrorType(write(storage, nested(put("n", "then"))))).toBeUndefined();
    expect(await rejectedErrorType(write(storage, remove("a"), remove("a", "c")))).toBeUndefined();
    expect(storage.revision).toBe(2);
  });

  test("a rejected operation aborts the whole transaction", async () => {
    await using harness = await open();
    const { storage } = harness;
    await write(storage, put("a", "1"));
    expect(await rejectedErrorType(write(storage, put("b"), put("c", "", { lease: 77 })))).toBe("LeaseNotFound");
    expect(await rejectedErrorType(write(storage, put("b"), { type: "range", key: "a", revision: 99 }))).toBe(
      "FutureRevision",
    );
    expect(await rejectedErrorType(write(storage, put("b"), put("c", "", { ignoreValue: true })))).toBe("KeyNotFound");
    expect(await dumpStorage(storage)).toEqual(["a=1 create 2 mod 2 version 1"]);
  });

  test("put can keep the value or the lease, and return the previous key-value", async () => {
    await using harness = await open();
    const { storage } = harness;
    await storage.leaseGrant({ id: 7, ttlSeconds: 60 });
    await write(storage, put("a", "1", { lease: 7 }));
    await write(storage, put("a", "2", { ignoreLease: true }));
    expect(await dumpStorage(storage)).toEqual(["a=2 create 2 mod 3 version 2 lease 7"]);
    const response = await write(storage, put("a", "unused", { ignoreValue: true, prevKv: true }));
    expect(response.responses).toMatchObject([{ type: "put", prevKv: { version: 2, lease: 7 } }]);
    expect(await dumpStorage(storage)).toEqual(["a=2 create 2 mod 4 version 3"]);
  });
}

function leases(open: Open): void {
  test("a lease gets the given id, or a new one", async () => {
    await using harness = await open();
    const { storage } = harness;
    expect(await storage.leaseGrant({ id: 5, ttlSeconds: 10 })).toMatchObject({ id: 5, ttlSeconds: 10 });
    expect(await rejectedErrorType(storage.leaseGrant({ id: 5, ttlSeconds: 10 }))).toBe("LeaseExists");
    const granted = await storage.leaseGrant({ ttlSeconds: 10 });
    expect(granted.id).toBeGreaterThan(0);
    expect(await storage.leaseKeepAlive(granted.id)).toEqual({ ttlSeconds: 10 });
    await storage.leaseRevoke(granted.id);
    expect(await rejectedErrorType(storage.leaseRevoke(granted.id))).toBe("LeaseNotFound");
    expect(await rejectedErrorType(storage.leaseKeepAlive(granted.id))).toBe("LeaseNotFound");
    expect(storage.revision).toBe(1);
  });

  test("revoking a lease deletes only its attached keys, in one revision", async () => {
    await using harness = await open();
    const { storage } = harness;
    await storage.leaseGrant({ id: 5, ttlSeconds: 60 });
    await storage.leaseGrant({ id: 6, ttlSeconds: 60 });
    await write(storage, put("c", "", { lease: 5 }), put("b", "", { lease: 5 }), put("a", "", { lease: 5 }));
    await write(storage, put("b", "detached"));
    await write(storage, put("c", "moved", { lease: 6 }));
    await write(storage, put("d", "", { lease: 5 }));
    await write(storage, remove("d"));
    await write(storage, put("d", "again"));
    const watch = new WatchRecorder(storage, { key: "\0", rangeEnd: "\0" });
    await storage.leaseRevoke(5);
    await watch.until(({ events }) => events.length > 0);
    expect(watch.lines).toEqual(["8 delete a"]);
    expect((await dumpStorage(storage)).map((line) => line.split(" ")[0])).toEqual([
      "b=detached",
      "c=moved",
      "d=again",
    ]);
  });

  test("lease grant, lease revoke and compaction return their own revision, not a later write's", async () => {
    await using harness = await open();
    const { storage } = harness;
    expect((await storage.leaseGrant({ id: 5, ttlSeconds: 60 })).revision).toBe(1);
    await write(storage, put("a", "", { lease: 5 }));
    const watch = new WatchRecorder(storage, { key: "a" });
    const [revoked] = await Promise.all([storage.leaseRevoke(5), write(storage, put("b", ""))]);
    await watch.until(({ events }) => events.length > 0);
    expect(watch.lines).toEqual([`${revoked.revision} delete a`]);
    expect(await storage.compact(2)).toEqual({ revision: 4 });
  });

  test("a lease expires unless it is kept alive", async () => {
    await using harness = await open();
    const { storage, clock } = harness;
    await storage.leaseGrant({ id: 5, ttlSeconds: 10 });
    await write(storage, put("a", "", { lease: 5 }), put("b", "", { lease: 5 }), put("c", ""));
    const watch = new WatchRecorder(storage, { key: "a", rangeEnd: "\0" });
    await clock.advance(9_000);
    await storage.leaseKeepAlive(5);
    await clock.advance(9_000);
    expect((await storage.range({ key: "a", rangeEnd: "\0" })).count).toBe(3);
    expect(watch.lines).toEqual([]);
    await clock.advance(1_000);
    await watch.until(({ events }) => events.length === 2);
    expect(watch.lines).toEqual(["3 delete a", "3 delete b"]);
    expect(await rejectedErrorType(storage.leaseKeepAlive(5))).toBe("LeaseNotFound");
  });
}

function compaction(open: Open): void {
  test("compaction removes only old revisions", async () => {
    await using harness = await open();
    const { storage } = harness;
    await write(storage, put("a", "1"));
    await write(storage, put("a", "2"));
    await write(storage, put("b", "1"));
    await write(storage, remove("b"));
    await write(storage, put("a", "3"));
    await storage.compact(4);
    const refused = await storage.range({ key: "a", revision: 3 }).catch((error: unknown) => error);
    expect(refused).toMatchObject({ type: "Compacted", compactRevision: 4 });
    expect(await dumpStorage(storage, 4)).toEqual(["a=2 create 2 mod 3 version 2", "b=1 create 4 mod 4 version 1"]);
    expect(await dumpStorage(storage, 5)).toEqual(["a=2 create 2 mod 3 version 2"]);
    expect(await dumpStorage(storage)).toEqual(["a=3 create 2 mod 6 version 3"]);
    expect(await rejectedErrorType(storage.compact(4))).toBe("Compacted");
    expect(await rejectedErrorType(storage.compact(7))).toBe("FutureRevision");
    expect(await rejectedErrorType(write(storage, put("x"), { type: "range", key: "a", revision: 3 }))).toBe(
      "Compacted",
    );
    await storage.compact(6);
    expect(await dumpStorage(storage)).toEqual(["a=3 create 2 mod 6 version 3"]);
    expect(storage.revision).toBe(6);
  });

  test("a key that was deleted and compacted is created as a new one", async () => {
    await using harness = await open();
    const { storage } = harness;
    await write(storage, put("a", "1"));
    await write(storage, remove("a"));
    await storage.compact(3);
    await write(storage, put("a", "2"));
    await storage.compact(4);
    expect(await dumpStorage(storage)).toEqual(["a=2 create 4 mod 4 version 1"]);
  });
}

function watches(open: Open): void {
  test("a watch receives its key range's events in revision order", async () => {
    await using harness = await open();
    const { storage } = harness;
    await write(storage, put("a/0", "before"));
    const interval = new WatchRecorder(storage, { key: "a/", rangeEnd: "a0", prevKv: true });
    const single = new WatchRecorder(storage, { key: "a/2" });
    await write(storage, put("a/1", "1"), put("a/2", "2"), put("b", "elsewhere"));
    await write(storage, put("b", "elsewhere"));
    await write(storage, remove("a/", "a0"));
    await write(storage, put("a/2", "new"));
    await single.until(({ events }) => events.length === 3);
    await interval.until(({ events }) => events.length === 6);
    expect(interval.lines).toEqual([
      "3 put a/1=1",
      "3 put a/2=2",
      "5 delete a/0 (was before)",
      "5 delete a/1 (was 1)",
      "5 delete a/2 (was 2)",
      "6 put a/2=new",
    ]);
    expect(single.lines).toEqual(["3 put a/2=2", "5 delete a/2", "6 put a/2=new"]);
    expect(single.events[1]?.kv).toEqual({
      key: "a/2",
      value: new Uint8Array(0),
      createRevision: 0,
      modRevision: 5,
      version: 0,
      lease: 0,
    });
    for (const { events, revision } of interval.batches) {
      // A revision is complete: the next batch begins with the next revision.
      expect(events.at(-1)!.kv.modRevision).toBeLessThanOrEqual(revision);
    }
  });

  test("a watch from an old revision gets all events since, without gap or repetition", async () => {
    await using harness = await open();
    const { storage } = harness;
    for (let i = 0; i < 5; i++) await write(storage, put("a", `${i}`));
    const watch = new WatchRecorder(storage, { key: "a", startRevision: 4, prevKv: true });
    const writes = [5, 6, 7].map((i) => write(storage, put("a", `${i}`)));
    await Promise.all(writes);
    await watch.until(({ events }) => events.length >= 6);
    expect(watch.lines.slice(0, 3)).toEqual(["4 put a=2 (was 1)", "5 put a=3 (was 2)", "6 put a=4 (was 3)"]);
    // Concurrent writes may be applied in any order. The chain of previous values shows that none is missing.
    const values = watch.events.map(({ kv }) => text(kv.value));
    expect(watch.events.map(({ kv, prevKv }) => [kv.modRevision, text(prevKv!.value)])).toEqual(
      ["1", ...values.slice(0, -1)].map((previous, i) => [4 + i, previous]),
    );
    expect([...values].sort()).toEqual(["2", "3", "4", "5", "6", "7"]);
  });

  test("a long history is replayed completely", async () => {
    await using harness = await open();
    const { storage } = harness;
    const count = 12_000;
    for (let i = 0; i < count; i += 1_000) {
      await Promise.all(Array.from({ length: 1_000 }, (_, j) => write(storage, put("k", `${i + j}`))));
    }
    const watch = new WatchRecorder(storage, { key: "k", startRevision: 2 });
    await watch.until(({ events }) => events.length >= count);
    expect(watch.events.map((event) => event.kv.modRevision)).toEqual(Array.from({ length: count }, (_, i) => i + 2));
    expect(watch.events.at(-1)!.kv).toEqual((await storage.range({ key: "k" })).kvs[0]!);
  });

  test("a watch from a future revision gets no earlier events", async () => {
    await using harness = await open();
    const { storage } = harness;
    const watch = new WatchRecorder(storage, { key: "a", startRevision: 4 });
    for (let i = 2; i < 6; i++) await write(storage, put("a", `${i}`));
    await watch.until(({ events }) => events.length === 2);
    expect(watch.lines).toEqual(["4 put a=4", "5 put a=5"]);
  });

  test("a watch from before the compact revision is canceled with that revision; a watch from it succeeds", async () => {
    await using harness = await open();
    const { storage } = harness;
    await write(storage, put("a", "1"));
    await write(storage, put("b", "1"));
    await write(storage, remove("b"));
    await write(storage, put("a", "2"));
    await storage.compact(4);
    const late = new WatchRecorder(storage, { key: "a", startRevision: 3 });
    const inTime = new WatchRecorder(storage, { key: "a", rangeEnd: "\0", startRevision: 4, prevKv: true });
    await late.until(({ closed }) => closed !== undefined);
    expect(late.closed).toMatchObject({ type: "Compacted", compactRevision: 4 });
    await inTime.until(({ events }) => events.length === 2);
    expect(inTime.lines).toEqual(["4 delete b", "5 put a=2 (was 1)"]);
  });

  test("a synced watch also gets events that are compacted at the same moment", async () => {
    await using harness = await open();
    const { storage } = harness;
    const watch = new WatchRecorder(storage, { key: "a", prevKv: true });
    // A remote watch may begin after the first write. It is synced when it has delivered the newest revision.
    await write(storage, put("a", "0"));
    await watch.until(({ events }) => events.length === 1);
    const writes = ["1", "2", "3"].map((value) => write(storage, put("a", value)));
    // A compaction that runs before the writes is rejected. The remaining checks must still pass.
    const compaction = rejectedErrorType(storage.compact(5));
    await Promise.all(writes);
    expect([undefined, "FutureRevision"]).toContain(await compaction);
    await watch.until(({ events }) => events.length === 4);
    expect(watch.events.map(({ kv }) => kv.modRevision)).toEqual([2, 3, 4, 5]);
    expect(watch.closed).toBeUndefined();
    if (harness.compactsPrevKv) return;
    expect(watch.events.map(({ prevKv }) => prevKv?.modRevision)).toEqual([undefined, 2, 3, 4]);
  });

  test("watch filters omit events by type", async () => {
    await using harness = await open();
    const { storage } = harness;
    const noPut = new WatchRecorder(storage, { key: "a", noPut: true });
    const noDelete = new WatchRecorder(storage, { key: "a", noDelete: true });
    await write(storage, put("a", "1"));
    await write(storage, remove("a"));
    await write(storage, put("a", "2"));
    await noPut.until(({ events }) => events.length > 0);
    await noDelete.until(({ events }) => events.length === 2);
    expect(noPut.lines).toEqual(["3 delete a"]);
    expect(noDelete.lines).toEqual(["2 put a=1", "4 put a=2"]);
  });

  test("a canceled watch gets no events, even when it cancels itself", async () => {
    await using harness = await open();
    const { storage } = harness;
    const cancelled = new WatchRecorder(storage, { key: "a" });
    const unread = new WatchRecorder(storage, { key: "a", startRevision: 1 });
    const other = new WatchRecorder(storage, { key: "a" });
    let seen = 0;
    const called = Promise.withResolvers<void>();
    const handle = storage.watch(
      { key: "a" },
      {
        onEvents: () => {
          seen++;
          handle.cancel();
          called.resolve();
        },
        onClosed: () => {
          seen += 100;
        },
      },
    );
    cancelled.handle.cancel();
    cancelled.handle.cancel();
    unread.handle.cancel();
    await write(storage, put("a", "1"));
    await write(storage, put("a", "2"));
    await called.promise;
    await other.until(({ events }) => events.length === 2);
    expect(seen).toBe(1);
    expect([cancelled.events, cancelled.closed, unread.events]).toEqual([[], undefined, []]);
  });

  test("a watch that throws is closed; other watches and writers are not affected", async () => {
    await using harness = await open();
    const { storage } = harness;
    const reason = Promise.withResolvers<unknown>();
    storage.watch(
      { key: "a" },
      {
        onEvents: () => {
          throw new Error("broken sink");
        },
        onClosed: (error) => {
          reason.resolve(error);
          throw new Error("broken in the end, too");
        },
      },
    );
    const healthy = new WatchRecorder(storage, { key: "a" });
    expect((await write(storage, put("a", "1"))).revision).toBe(2);
    expect((await write(storage, put("a", "2"))).revision).toBe(3);
    await healthy.until(({ events }) => events.length === 2);
    expect(await reason.promise).toMatchObject({ type: "Closed" });
  });

  test("a watch callback can write and start watches without reordering events", async () => {
    await using harness = await open();
    const { storage } = harness;
    const inner: WatchRecorder[] = [];
    let reaction: Promise<unknown> | undefined;
    storage.watch(
      { key: "a" },
      {
        onEvents: () => {
          inner.push(new WatchRecorder(storage, { key: "b" }));
          reaction = write(storage, put("b", "reaction"));
        },
        onClosed: () => {},
      },
    );
    const all = new WatchRecorder(storage, { key: "\0", rangeEnd: "\0" });
    await write(storage, put("a", "1"));
    await all.until(({ events }) => events.length === 2);
    expect(all.lines).toEqual(["2 put a=1", "3 put b=reaction"]);
    await inner[0]!.until(({ events }) => events.length === 1);
    expect(inner.map(({ lines }) => lines)).toEqual([["3 put b=reaction"]]);
    // The event can arrive before the write's response, and closing the storage would reject that write.
    await reaction;
  });

  test("an idle watch gets progress notifications if it requested them", async () => {
    await using harness = await open();
    const { storage, clock } = harness;
    const asked = new WatchRecorder(storage, { key: "a", progressNotify: true });
    const silent = new WatchRecorder(storage, { key: "a" });
    await write(storage, put("b", "1"));
    await clock.advance(60_000);
    await asked.until(({ progress }) => progress.length > 0);
    expect(asked.progress[0]).toBe(2);
    expect(silent.progress).toEqual([]);
    expect(asked.events).toEqual([]);
  });
}

function restarts(open: Open): void {
  test("closing the store cancels watches, and durable data survives a restart", async () => {
    await using harness = await open();
    const { storage, restart } = harness;
    if (restart === undefined) return;
    await storage.leaseGrant({ id: 5, ttlSeconds: 10 });
    await write(storage, put("a", "1", { lease: 5 }));
    await write(storage, put("b", "1"));
    await write(storage, remove("b"));
    await storage.compact(3);
    await write(storage, put("a", "2", { lease: 5 }));
    const before = await dumpStorage(storage);
    const watch = new WatchRecorder(storage, { key: "a", rangeEnd: "\0" });
    await harness.clock.advance(9_000);
    const reopened = await restart();
    expect(watch.closed).toMatchObject({ type: "Closed" });
    expect(await rejectedErrorType(storage.range({ key: "a" }))).toBe("Closed");
    expect(reopened.revision).toBe(5);
    expect(await dumpStorage(reopened)).toEqual(before);
    expect(await rejectedErrorType(reopened.range({ key: "a", revision: 2 }))).toBe("Compacted");
    // The watch resumes without a gap.
    const resumed = new WatchRecorder(reopened, { key: "a", rangeEnd: "\0", startRevision: 4, prevKv: true });
    await resumed.until(({ events }) => events.length === 2);
    expect(resumed.lines).toEqual(["4 delete b (was 1)", "5 put a=2 (was 1)"]);
    // A lease restarts with its full TTL.
    await harness.clock.advance(9_000);
    expect((await reopened.range({ key: "a" })).count).toBe(1);
    await harness.clock.advance(1_000);
    await resumed.until(({ events }) => events.length === 3);
    expect(resumed.lines.at(-1)).toBe("6 delete a (was 2)");
  });
}
