/** Tests the checkers on known good and bad histories. A checker that detects nothing would pass every simulation. */
import { describe, expect, test } from "bun:test";
import type { KeyValue, StorageEvent, TxnRequest, WatchRequest } from "#store/mvcc/index.ts";
import { StoreModel } from "./store-model.ts";
import { checkLeases } from "./leases.ts";
import { checkOperations } from "./operations.ts";
import type { OperationResponse, OperationRequest, Operation } from "./operations.ts";
import { RaftChecker } from "./raft.ts";
import { checkWatch } from "./watches.ts";
import type { WatchDelivery } from "./watches.ts";

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

/** `a=1` at revision 2, `a=2` at 3, `b=3` at 4, and `a` deleted at 5. */
const a1: KeyValue = { key: "a", value: bytes("1"), createRevision: 2, modRevision: 2, version: 1, lease: 0 };
const a2: KeyValue = { key: "a", value: bytes("2"), createRevision: 2, modRevision: 3, version: 2, lease: 0 };
const b3: KeyValue = { key: "b", value: bytes("3"), createRevision: 4, modRevision: 4, version: 1, lease: 0 };
const gone: KeyValue = { key: "a", value: bytes(""), createRevision: 0, modRevision: 5, version: 0, lease: 0 };
const events: readonly StorageEvent[] = [
  { type: "put", kv: a1 },
  { type: "put", kv: a2, prevKv: a1 },
  { type: "put", kv: b3 },
  { type: "delete", kv: gone, prevKv: a2 },
];

function historyOf(): StoreModel {
  const model = new StoreModel();
  for (const event of events) model.applied("m1", event.kv.modRevision, [event], event.kv.modRevision * 10);
  return model;
}

const put = (key: string, value: string): OperationRequest => {
  const request: TxnRequest = { compare: [], success: [{ type: "put", key, value: bytes(value) }], failure: [] };
  return { type: "txn", request };
};
const done = (revision: number): OperationResponse => ({
  type: "txn",
  response: { succeeded: true, responses: [{ type: "put" }], revision },
});
const operation = (
  asked: OperationRequest,
  [invokedMs, returnedMs]: readonly [number, number],
  answer: OperationResponse,
): Operation => ({
  client: "c",
  member: 1,
  asked,
  invokedMs,
  returnedMs,
  answer,
});
const get = (
  key: string,
  revision: number,
  ...kvs: readonly KeyValue[]
): readonly [OperationRequest, OperationResponse] => [
  { type: "range", request: { key } },
  { type: "range", response: { kvs, count: kvs.length, more: false, revision } },
];
const writes = (): Operation[] => [
  operation(put("a", "1"), [15, 21], done(2)),
  operation(put("a", "2"), [25, 31], done(3)),
  operation(put("b", "3"), [35, 41], done(4)),
];
const read = (
  times: readonly [number, number],
  ...[asked, answer]: readonly [OperationRequest, OperationResponse]
): Operation => operation(asked, times, answer);

describe("the linearizability checker", () => {
  const check = (...operations: readonly Operation[]) => checkOperations(operations, historyOf());

  test("accepts a linearizable history", () => {
    check(...writes(), read([22, 40], ...get("a", 2, a1)), read([22, 40], ...get("a", 3, a2)));
    check(...writes(), read([60, 61], ...get("a", 5)), read([60, 61], ...get("b", 5, b3)));
  });

  test("detects a stale read", () => {
    expect(() => check(...writes(), read([32, 33], ...get("a", 2, a1)))).toThrow("is stale");
  });

  test("allows a stale serializable read", () => {
    const [{ request }, answer] = get("a", 2, a1) as readonly [OperationRequest & { type: "range" }, OperationResponse];
    check(...writes(), read([60, 61], { type: "range", request: { ...request, serializable: true } }, answer));
  });

  test("detects a read of a value that was not written at that revision", () => {
    expect(() => check(...writes(), read([22, 40], ...get("a", 3, a1)))).toThrow("expected");
  });

  test("detects a lost write", () => {
    expect(() => check(...writes(), operation(put("c", "4"), [42, 43], done(6)))).toThrow("the write is gone");
    expect(() => check(...writes(), operation(put("c", "4"), [42, 43], done(5)))).toThrow("not in the model");
  });

  test("detects a write that was applied despite being rejected, or before it was sent", () => {
    const [first, ...rest] = writes();
    expect(() => check({ ...first!, answer: { type: "refused", why: "" } }, ...rest)).toThrow("was refused");
    expect(() => check({ ...first!, invokedMs: 21, returnedMs: 22 }, ...rest)).toThrow("before it was asked for");
  });

  test("a write with an unknown outcome may be applied, but only once", () => {
    const [first, ...rest] = writes();
    check({ ...first!, returnedMs: undefined, answer: { type: "unknown", why: "" } }, ...rest);
    const model = historyOf();
    const again = { ...a1, createRevision: 6, modRevision: 6 };
    model.applied("m1", 6, [{ type: "put", kv: again }], 60);
    expect(() => checkOperations(writes(), model)).toThrow("applied twice");
  });

  test("detects a value that no client wrote", () => {
    expect(() => check(...writes().slice(1))).toThrow("which no client wrote");
  });

  test("detects two writes with the same revision", () => {
    const [first, ...rest] = writes();
    expect(() => check(first!, first!, ...rest)).toThrow("one revision for two writes");
  });
});

describe("the replica consistency checker", () => {
  test("accepts replicas that report the same events, even repeatedly", () => {
    const model = historyOf();
    model.applied("m2", 3, [{ type: "put", kv: a2 }], 99);
    expect(model.last).toBe(5);
  });

  test("detects a diverging revision and a skipped revision", () => {
    expect(() => historyOf().applied("m2", 3, [{ type: "put", kv: { ...a2, value: bytes("x") } }], 99)).toThrow("m2");
    expect(() => historyOf().applied("m2", 7, [{ type: "put", kv: b3 }], 99)).toThrow("skips");
  });
});

describe("the watch checker", () => {
  const check = (
    request: Partial<WatchRequest>,
    told: readonly WatchDelivery[],
    isCurrent = false,
    compacted?: number,
  ): void => {
    const whole = { key: "a", startRevision: 2, ...request };
    checkWatch({ name: "w", request: whole, told: [...told], compacted, isCurrent }, historyOf());
  };
  const tell = (revision: number, ...of: readonly StorageEvent[]): WatchDelivery => {
    return { type: "events", events: of, revision, compactRevision: 0 };
  };
  const [put1, put2, putB, deletion] = events as readonly [StorageEvent, StorageEvent, StorageEvent, StorageEvent];
  const bare = ({ type, kv }: StorageEvent): StorageEvent => ({ type, kv });

  test("accepts all events in order, however they are batched", () => {
    check({}, [tell(3, put1, bare(put2)), tell(5, bare(deletion))], true);
    check({ prevKv: true }, [tell(2, put1), tell(5, put2, deletion)], true);
    check({ noPut: true }, [tell(5, bare(deletion))], true);
    check({ noDelete: true, startRevision: 3 }, [tell(3, bare(put2)), { type: "progress", revision: 5 }], true);
    check({ key: "\0", rangeEnd: "\0", startRevision: 4 }, [tell(5, putB, bare(deletion))], true);
  });

  const bad: readonly (readonly [what: string, request: Partial<WatchRequest>, told: readonly WatchDelivery[]])[] = [
    ["a gap", {}, [tell(2, put1), tell(5, bare(deletion))]],
    ["events twice", {}, [tell(3, put1, bare(put2)), tell(3, bare(put2))]],
    ["events in another order", {}, [tell(3, bare(put2), put1)]],
    ["events from before the start", { startRevision: 3 }, [tell(3, put1, bare(put2))]],
    ["an event that the filter forbids", { noPut: true }, [tell(2, put1)]],
    ["an event of another key", {}, [tell(5, put1, bare(put2), putB, bare(deletion))]],
    ["no previous value", { prevKv: true }, [tell(3, put1, bare(put2))]],
    ["a wrong previous value", { prevKv: true, startRevision: 5 }, [tell(5, { ...deletion, prevKv: a1 })]],
    ["a progress notification before its events", {}, [tell(2, put1), { type: "progress", revision: 3 }]],
    ["a revision that does not exist", {}, [{ type: "progress", revision: 6 }]],
  ];
  test.each(bad)("detects %s", (_what, request, told) => {
    expect(() => check(request, told)).toThrow("w ");
  });

  test("detects a missing event, and a watch closed without reason", () => {
    expect(() => check({}, [tell(3, put1, bare(put2))], true)).toThrow("never told");
    expect(() => check({}, [tell(3, put1, bare(put2))], false, 4)).toThrow("closed as compacted");
  });
});

describe("the lease checker", () => {
  const check = (renewals: readonly (readonly [number, number])[], revokedMs?: number): void => {
    const model = new StoreModel();
    const kv = { key: "l", value: bytes(""), createRevision: 2, modRevision: 2, version: 1, lease: 9 };
    model.applied("m1", 2, [{ type: "put", kv }], 100);
    model.applied("m1", 3, [{ type: "delete", kv: { ...gone, key: "l", modRevision: 3 }, prevKv: kv }], 2_100);
    const times = renewals.map(([invokedMs, returnedMs]) => ({ invokedMs, returnedMs }));
    checkLeases([{ id: 9, ttlSeconds: 2, key: "l", renewals: times, revokedMs }], model, 0);
  };

  test("accepts expiry on time, after a revocation, or after an unanswered renewal", () => {
    check([[50, 60]]);
    check(
      [
        [50, 60],
        [900, 910],
      ],
      2_000,
    );
    check([
      [50, 60],
      [900, 2_200],
    ]);
  });

  test("detects early expiry", () => {
    expect(() =>
      check([
        [50, 60],
        [900, 910],
      ]),
    ).toThrow("ran out");
  });
});

describe("the Raft checker", () => {
  const entry = (index: number, term: number, text: string) =>
    ({ index, term, data: bytes(text), configuration: undefined, origin: undefined, proposal: 0 }) as const;
  const vote = (from: number, to: number, term: number) =>
    ({
      type: "raft",
      message: { type: "voteResponse", from, to, term, isPreVote: false, granted: true },
    }) as const;
  const acknowledge = (from: number, term: number, index: number) =>
    ({ type: "raft", message: { type: "appendResponse", from, to: 1, term, rejected: false, index } }) as const;

  test("detects two leaders and two votes in one term", () => {
    const checker = new RaftChecker();
    checker.leads(1, 1);
    checker.leads(2, 2);
    expect(() => checker.leads(2, 1)).toThrow("both lead");
    checker.says(3, 1, vote(3, 1, 1));
    checker.says(3, 1, vote(3, 1, 1));
    expect(() => checker.says(3, 2, vote(3, 2, 1))).toThrow("votes for");
  });

  test("detects a diverging entry and a skipped entry", () => {
    const checker = new RaftChecker();
    checker.applies(1, [entry(1, 1, "x"), entry(2, 1, "y")]);
    checker.applies(2, [entry(1, 1, "x")]);
    expect(() => checker.applies(2, [entry(2, 1, "z")])).toThrow("another entry");
    expect(() => checker.applies(1, [entry(4, 1, "x")])).toThrow("behind 2");
  });

  test("detects acknowledged state that is missing from the disk", () => {
    const checker = new RaftChecker();
    checker.says(2, 1, acknowledge(2, 3, 7));
    checker.finds(2, { term: 3, lastIndex: 7 });
    checker.finds(2, { term: 4, lastIndex: 5 });
    expect(() => checker.finds(2, { term: 3, lastIndex: 6 })).toThrow("acknowledged 7");
    expect(() => checker.finds(2, { term: 2, lastIndex: 7 })).toThrow("has spoken in 3");
  });
});
