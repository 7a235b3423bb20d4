/**
 * The reference model for responses: the events of each revision, and the versions of each key. The first replica to
 * apply a revision defines its events. Every other replica, including restarted ones, must apply the same events. The
 * model shares no code with the store.
 */
import type { KeyValue, Op, OpResponse, RangeRequest, RangeResponse, StorageEvent } from "#store/mvcc/index.ts";
import type { Compare, TxnRequest, TxnResponse } from "#store/mvcc/index.ts";
import { isSameBytes, isSameEvent, isSameList, formatForDebug } from "./equality.ts";
import { assertInvariant } from "./violation.ts";

interface Revision {
  readonly events: readonly StorageEvent[];
  /** When the first replica applied the revision. */
  readonly firstMs: number;
}

/** The expected response and events of a transaction. */
export interface ExpectedTxnResult {
  readonly response: TxnResponse;
  readonly events: readonly StorageEvent[];
}

const firstRevision = 1;

export class StoreModel {
  readonly #revisions: Revision[] = [];
  /** Each key's versions in ascending modRevision order, including tombstones. */
  readonly #versions = new Map<string, KeyValue[]>();

  /** The latest revision that any replica has applied. */
  get last(): number {
    return firstRevision + this.#revisions.length;
  }

  /** Records that a replica applied a revision. Throws Violation if it diverges or skips a revision. */
  applied(who: string, revision: number, events: readonly StorageEvent[], atMs: number): void {
    const known = this.#revisions[revision - firstRevision - 1];
    if (known !== undefined) {
      assertInvariant(
        isSameList(known.events, events, isSameEvent),
        () => `${who} has another revision ${revision}: ${formatForDebug(events)}, not ${formatForDebug(known.events)}`,
      );
      return;
    }
    assertInvariant(
      revision === this.last + 1,
      () => `${who} is at revision ${revision}, which skips some behind ${this.last}`,
    );
    this.#revisions.push({ events, firstMs: atMs });
    for (const event of events) this.#note(event);
  }

  events(revision: number): readonly StorageEvent[] {
    return this.#revisions[revision - firstRevision - 1]?.events ?? [];
  }

  firstMs(revision: number): number {
    return this.#revisions[revision - firstRevision - 1]?.firstMs ?? 0;
  }

  get(key: string, revision: number): KeyValue | undefined {
    const version = this.#versions.get(key)?.findLast(({ modRevision }) => modRevision <= revision);
    return version === undefined || version.version === 0 ? undefined : version;
  }

  /** Returns the expected range response when the store is at `revision`. */
  range(request: RangeRequest, revision: number): RangeResponse {
    const at = request.revision || revision;
    const found = this.#select(request, at);
    const limit = request.countOnly ? 0 : request.limit || found.length;
    const kvs = found.slice(0, limit).map((kv) => (request.keysOnly ? { ...kv, value: new Uint8Array(0) } : kv));
    return { kvs, count: found.length, more: !request.countOnly && kvs.length < found.length, revision };
  }

  /** Evaluates a transaction on the state at `before`. The simulated clients use no nested transactions. */
  evaluate(request: TxnRequest, before: number): ExpectedTxnResult {
    const succeeded = request.compare.every((compare) => this.#holds(compare, before));
    const after = before + 1;
    const events: StorageEvent[] = [];
    const responses: OpResponse[] = [];
    for (const op of succeeded ? request.success : request.failure)
      responses.push(this.#run(op, before, after, events));
    const revision = events.length > 0 ? after : before;
    return { response: { succeeded, responses, revision }, events };
  }

  #run(op: Op, before: number, after: number, events: StorageEvent[]): OpResponse {
    switch (op.type) {
      case "range": {
        assertInvariant(events.length === 0, () => "sim: a range behind a write is not part of the simulated work");
        return { type: "range", ...this.range(op, before) };
      }
      case "put": {
        const prevKv = this.get(op.key, before);
        const { key, value, lease = 0 } = op;
        const createRevision = prevKv?.createRevision ?? after;
        const version = (prevKv?.version ?? 0) + 1;
        const kv = { key, value, createRevision, modRevision: after, version, lease };
        events.push(prevKv === undefined ? { type: "put", kv } : { type: "put", kv, prevKv });
        return op.prevKv && prevKv !== undefined ? { type: "put", prevKv } : { type: "put" };
      }
      case "delete": {
        const deleted = this.#select(op, before);
        for (const prevKv of deleted) {
          const gone = { createRevision: 0, modRevision: after, version: 0, lease: 0, value: new Uint8Array(0) };
          events.push({ type: "delete", kv: { key: prevKv.key, ...gone }, prevKv });
        }
        return { type: "delete", deleted: deleted.length, prevKvs: op.prevKv ? deleted : [] };
      }
      case "txn":
        throw new TypeError("sim: nested transactions are not part of the simulated work");
    }
  }

  #holds(compare: Compare, revision: number): boolean {
    const kv = this.get(compare.key, revision);
    if (compare.target === "value") {
      const isSame = kv !== undefined && isSameBytes(kv.value, compare.value);
      return compare.result === "=" ? isSame : kv !== undefined && !isSame;
    }
    const left = kv?.[compare.target] ?? 0;
    const difference = left - compare.value;
    const results = { "=": difference === 0, "!=": difference !== 0, "<": difference < 0, ">": difference > 0 };
    return results[compare.result];
  }

  #select({ key, rangeEnd }: Pick<RangeRequest, "key" | "rangeEnd">, revision: number): KeyValue[] {
    const isIn = (name: string): boolean =>
      rangeEnd === undefined ? name === key : name >= key && (rangeEnd === "\0" || name < rangeEnd);
    const names = rangeEnd === undefined ? [key] : [...this.#versions.keys()].filter(isIn).sort();
    return names.map((name) => this.get(name, revision)).filter((kv) => kv !== undefined);
  }

  #note({ kv }: StorageEvent): void {
    const versions = this.#versions.get(kv.key);
    if (versions === undefined) this.#versions.set(kv.key, [kv]);
    else versions.push(kv);
  }
}
