/** Sends random commands to the store and to the reference implementation, and compares the results. */
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { decodeCommand, encodeCommand } from "#store/member/command-codec.ts";
import { Store, StorageError } from "#store/mvcc/index.ts";
import type { ApplyResult, StoreCommand, Compare, Op, StorageEvent, TxnRequest } from "#store/mvcc/index.ts";
import { checkTxn } from "#store/mvcc/request.ts";
import { ModelStore } from "../../model/store.ts";
import { bytes } from "./harness.ts";

const key = fc.constantFrom("a", "a/", "a/1", "a/2", "b", "b\xff", "c");
const rangeEnd = fc.constantFrom("a0", "b", "c", "\0");
const interval = fc.record({ key, rangeEnd }, { requiredKeys: ["key"] });
const revision = fc.nat({ max: 15 });
const leaseId = fc.integer({ min: 1, max: 3 });
const value = fc.constantFrom("", "x", "y", "xx").map(bytes);
const result = fc.constantFrom("=" as const, "!=" as const, "<" as const, ">" as const);

const compare: fc.Arbitrary<Compare> = fc
  .tuple(
    interval,
    result,
    fc.oneof(
      fc.record({
        target: fc.constantFrom(
          "version" as const,
          "createRevision" as const,
          "modRevision" as const,
          "lease" as const,
        ),
        value: fc.integer({ min: -1, max: 12 }),
      }),
      fc.record({ target: fc.constant("value" as const), value }),
    ),
  )
  .map(([where, comparison, what]) => ({ ...where, result: comparison, ...what }));

const simpleOp: fc.Arbitrary<Op> = fc.oneof(
  { weight: 4, arbitrary: fc.record({ type: fc.constant("put" as const), key, value, prevKv: fc.boolean() }) },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant("put" as const),
      key,
      value,
      lease: fc.nat({ max: 3 }),
      ignoreValue: fc.boolean(),
      ignoreLease: fc.boolean(),
    }),
  },
  {
    weight: 2,
    arbitrary: fc
      .tuple(interval, fc.boolean())
      .map(([where, prevKv]) => ({ type: "delete" as const, ...where, prevKv })),
  },
  {
    weight: 2,
    arbitrary: fc
      .tuple(
        interval,
        fc.nat({ max: 3 }),
        fc.oneof({ weight: 3, arbitrary: fc.constant(0) }, revision),
        fc.boolean(),
        fc.boolean(),
      )
      .map(([where, limit, at, keysOnly, countOnly]) => ({
        type: "range" as const,
        ...where,
        limit,
        revision: at,
        keysOnly,
        countOnly,
      })),
  },
);

const txnOf = (op: fc.Arbitrary<Op>): fc.Arbitrary<TxnRequest> =>
  fc.record({
    compare: fc.oneof({ weight: 2, arbitrary: fc.constant([]) }, fc.array(compare, { maxLength: 2 })),
    success: fc.array(op, { maxLength: 3 }),
    failure: fc.array(op, { maxLength: 3 }),
  });

const op: fc.Arbitrary<Op> = fc.oneof(
  { weight: 6, arbitrary: simpleOp },
  { weight: 1, arbitrary: txnOf(simpleOp).map((txn) => ({ type: "txn" as const, ...txn })) },
);

const command: fc.Arbitrary<StoreCommand> = fc.oneof(
  { weight: 12, arbitrary: txnOf(op).map((request) => ({ type: "txn" as const, request })) },
  { weight: 2, arbitrary: leaseId.map((id) => ({ type: "leaseGrant" as const, id, ttlSeconds: 10 })) },
  { weight: 1, arbitrary: leaseId.map((id) => ({ type: "leaseRevoke" as const, id })) },
  { weight: 1, arbitrary: revision.map((at) => ({ type: "compact" as const, revision: at })) },
);

const grantOne: StoreCommand = { type: "leaseGrant", id: 1, ttlSeconds: 10 };
const runs = 1_000;

test(`store and reference agree on ${runs} random histories`, async () => {
  let writes = 0;
  await fc.assert(
    fc.property(fc.array(command, { minLength: 1, maxLength: 40, size: "max" }), fc.boolean(), (commands, collects) => {
      const store = new Store();
      const model = new ModelStore();
      for (const next of [grantOne, ...commands].filter(isAcceptable)) {
        expect(outcome(store.apply(next))).toEqual(modelOutcome(model, next));
        if (collects) while (store.collectGarbage(1));
      }
      expectSame(store, model);
      expectSame(copyThroughExport(store), model);
      writes += store.revision - 1;
    }),
    { numRuns: runs, ...(process.env["SEED"] === undefined ? {} : { seed: Number(process.env["SEED"]) }) },
  );
  // Histories without changes would prove nothing.
  expect(writes).toBeGreaterThan(runs * 3);
});

test("a command round-trips through its encoding", async () => {
  await fc.assert(
    fc.property(command.filter(isAcceptable), (original) => {
      const store = new Store();
      const copy = new Store();
      for (const setup of [put("a", "1"), put("a/1", "x")]) {
        store.apply(setup);
        copy.apply(setup);
      }
      expect(outcome(copy.apply(decodeCommand(encodeCommand(original))))).toEqual(outcome(store.apply(original)));
    }),
  );
});

function put(name: string, content: string): StoreCommand {
  return {
    type: "txn",
    request: { compare: [], success: [{ type: "put", key: name, value: bytes(content) }], failure: [] },
  };
}

function isAcceptable(next: StoreCommand): boolean {
  if (next.type !== "txn") return true;
  try {
    checkTxn(next.request, 10_000);
    return true;
  } catch (error) {
    if (error instanceof StorageError) return false;
    throw error;
  }
}

function outcome(applied: ApplyResult): unknown {
  if (applied.type === "refused") return applied.error.type;
  return applied.type === "txn" ? withoutInnerRevisions(applied.response) : "done";
}

function modelOutcome(model: ModelStore, next: StoreCommand): unknown {
  try {
    switch (next.type) {
      case "txn":
        return withoutInnerRevisions(model.txn(next.request));
      case "leaseGrant":
        model.leaseGrant(next.id);
        return "done";
      case "leaseRevoke":
        model.leaseRevoke(next.id);
        return "done";
      case "compact":
        model.compact(next.revision);
        return "done";
      default:
        throw new Error(`etcd has no ${next.type} command`);
    }
  } catch (error) {
    if (error instanceof StorageError) return error.type;
    throw error;
  }
}

/** A nested response's revision depends on its position. Only the revision of the whole transaction is defined. */
function withoutInnerRevisions(response: object): unknown {
  return JSON.parse(
    JSON.stringify(response, (name, item: unknown) =>
      name === "responses" ? (item as object[]).map((inner) => ({ ...inner, revision: 0 })) : item,
    ),
  );
}

function expectSame(store: Store, model: ModelStore): void {
  expect([store.revision, store.compactRevision]).toEqual([model.revision, model.compactRevision]);
  for (let at = Math.max(1, model.compactRevision); at <= model.revision; at++) {
    const { kvs, count } = store.range({ key: "\0", rangeEnd: "\0", revision: at });
    expect(kvs).toEqual([...model.at(at).values()]);
    expect(count).toBe(kvs.length);
  }
  const events: StorageEvent[] = [];
  const from = Math.max(2, model.compactRevision);
  for (let at = from; at <= store.revision; at++) events.push(...store.events(at));
  expect(events).toEqual([...model.eventsFrom(from)]);
  for (const lease of store.leases()) {
    const attached = [...model.at(model.revision).values()].filter((kv) => kv.lease === lease.id);
    expect([...lease.keys].sort()).toEqual(attached.map((kv) => kv.key));
  }
}

function copyThroughExport(store: Store): Store {
  const picture = store.export();
  const copy = Store.restore(picture);
  for (let after: string | undefined = ""; after !== undefined;) {
    const page = picture.base(after, 2);
    for (const kv of page.kvs) copy.restoreBase(kv);
    after = page.next;
  }
  for (let at = Math.max(2, picture.compactRevision); at <= picture.revision; at++) {
    copy.restoreRevision(picture.events(at));
  }
  picture.release();
  return copy;
}
