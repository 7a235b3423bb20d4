/**
 * The replicated state machine: etcd's multi-version key space, as a function of the log.
 *
 * A key has a record with its newest version (`head`) and, until compaction, the versions before it. After a delete, the head is
 * a tombstone (version 0). Existing and deleted keys have an ordered index each. So reads of the newest state do not visit
 * deleted keys, and a new value of an existing key changes no index.
 *
 * Example, compact revision 0: put a (rev 2), put a (3), delete a (4), put a (5):
 *   head {mod 5, create 5, version 1}, older [{mod 2, version 1}, {mod 3, version 2}, tombstone {mod 4}].
 * compact(3) removes mod 2; compact(4) removes mod 3 and the tombstone; compact(5) changes nothing more.
 */
import { assert, CompactHashMap, unreachable } from "#lib/base/index.ts";
import type { ApplyResult, StoreCommand } from "./command.ts";
import { evaluateCompare } from "./compare.ts";
import { addDigest, digestOfKeyValue, digestOfNumbers, removeDigest } from "./digest.ts";
import { EventLog } from "./event-log.ts";
import { intervalContains, type KeyInterval, keyIntervalOf, isSingleKey } from "./interval.ts";
import { OrderedIndex } from "./ordered-index.ts";
import { applyOverwrite, type Overwrite } from "./overwrite.ts";
import { StorageError } from "./storage.ts";
import type {
  Compare,
  KeyValue,
  Op,
  OpResponse,
  RangeRequest,
  RangeResponse,
  StorageEvent,
  TxnRequest,
  TxnResponse,
} from "./storage.ts";

/** Revision of an empty store. */
export const firstRevision = 1;

export interface Lease {
  readonly id: number;
  readonly ttlSeconds: number;
}

export interface StoreExport {
  readonly revision: number;
  readonly compactRevision: number;
  readonly leases: readonly Lease[];
  readonly digest: number;
  /**
   * Returns the key-values as of the compact revision, in key order from `after` on; `next` is undefined at the end.
   */
  base(after: string, countMax: number): { readonly kvs: readonly KeyValue[]; readonly next: string | undefined };
  /** Returns the events of a revision, compactRevision ≤ revision ≤ the export's. */
  events(revision: number): readonly StorageEvent[];
  /** Must be called when the export is no longer needed. Idempotent. */
  release(): void;
}

interface KeyRecord {
  readonly key: string;
  head: KeyValue;
  /** Digest of `head`, included in the store's digest. */
  digest: number;
  /** Earlier versions in ascending modRevision order. Undefined instead of empty. */
  older: KeyValue[] | undefined;
}

interface LeaseRecord extends Lease {
  readonly keys: Set<string>;
}

/**
 * The branch that a transaction takes. All comparisons, including nested ones, are evaluated before the first
 * change.
 */
interface TxnBranch {
  readonly succeeded: boolean;
  readonly ops: readonly Op[];
  /** One branch per nested txn in `ops`, in order. */
  readonly nested: readonly TxnBranch[];
}

const noBytes = new Uint8Array(0);
const noEvents: readonly [] = [];
const noBranches: readonly TxnBranch[] = [];

export class Store {
  readonly #records = new CompactHashMap<KeyRecord>((record, key) => record.key === key);
  readonly #live = new OrderedIndex<KeyRecord>();
  /** Deleted keys that still have readable old versions. */
  readonly #tombstoned = new OrderedIndex<KeyRecord>();
  readonly #leases = new Map<number, LeaseRecord>();
  #history: EventLog;
  #revision: number;
  #compactRevision: number;
  /** Covers the leases and the current versions of live keys. */
  #digest = 0;
  #valueBytes = 0;
  /** Compact revision up to which garbage has been collected. */
  #swept = 0;
  /** Changes made by the command being applied. They carry the next revision. */
  #changes: StorageEvent[] = [];
  /** Number of open exports. Garbage collection is suspended while there are any. */
  #exports = 0;

  constructor(origin: { readonly revision: number; readonly compactRevision: number } = originOfEmpty) {
    this.#revision = origin.revision;
    this.#compactRevision = origin.compactRevision;
    this.#history = new EventLog(origin.revision + 1);
  }

  get revision(): number {
    return this.#revision;
  }

  /** Returns the oldest revision that can be read, or 0 when nothing was compacted. */
  get compactRevision(): number {
    return this.#compactRevision;
  }

  /** Returns the total size of the values that were written since the last compaction. */
  get historyBytes(): number {
    return this.#history.bytes;
  }

  /** Returns the total size of the newest values of all keys. */
  get valueBytes(): number {
    return this.#valueBytes;
  }

  /** The digest is equal for equal states; see digest.ts. */
  get digest(): number {
    return addDigest(this.#digest, digestOfNumbers(this.#revision, this.#compactRevision));
  }

  get keyCount(): number {
    return this.#live.size;
  }

  /** Whether `collectGarbage` has work to do. */
  get hasGarbage(): boolean {
    return this.#swept < this.#compactRevision && this.#exports === 0;
  }

  apply(command: StoreCommand): ApplyResult {
    assert(this.#changes.length === 0, "store: apply is not reentrant");
    try {
      switch (command.type) {
        case "txn": {
          const response = this.#txn(command.request);
          return { type: "txn", response, events: this.#commit() };
        }
        case "leaseGrant":
          this.#leaseGrant(command);
          return { type: "done", events: noEvents, revision: this.revision };
        case "leaseRevoke":
          this.#leaseRevoke(command.id);
          return { type: "done", events: this.#commit(), revision: this.revision };
        case "compact":
          this.#compact(command.revision);
          return { type: "done", events: noEvents, revision: this.revision };
        case "overwrite":
          this.#overwrite(command);
          return { type: "done", events: this.#commit(), revision: this.revision };
        default:
          return unreachable(command);
      }
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      assert(this.#changes.length === 0, "store: a refused command must not have changed anything");
      return { type: "refused", error, events: noEvents };
    }
  }

  /** Throws StorageError `Compacted` or `FutureRevision`. */
  range(request: RangeRequest): RangeResponse {
    this.#checkRevision(request.revision);
    return this.#range(request);
  }

  /** Returns the newest version of a key, or undefined when it does not exist. */
  get(key: string): KeyValue | undefined {
    const head = this.#records.get(key)?.head;
    return head === undefined || isTombstone(head) ? undefined : head;
  }

  lease(id: number): (Lease & { readonly keys: ReadonlySet<string> }) | undefined {
    return this.#leases.get(id);
  }

  leases(): IterableIterator<Lease & { readonly keys: ReadonlySet<string> }> {
    return this.#leases.values();
  }

  /** Returns the events of one revision, compactRevision ≤ revision ≤ the newest; empty at the origin of the store. */
  events(revision: number): readonly StorageEvent[] {
    assert(revision >= this.#compactRevision && revision <= this.#revision, "store: no such revision");
    if (revision < this.#history.first) return noEvents;
    const events = this.#history.get(revision);
    // Values from before the compact revision are gone, so strip previous values too.
    return revision === this.#compactRevision ? events.map(withoutPrevious) : events;
  }

  /**
   * Frees memory after a compaction, for at most `eventsMax` events, and returns true if more remains. It has no other
   * effect, and runs in steps so that a large compaction does not delay other work.
   */
  collectGarbage(eventsMax: number): boolean {
    if (this.#exports > 0) return false;
    let budget = eventsMax;
    while (this.#history.first < this.#compactRevision) {
      if (budget <= 0) return true;
      const events = this.#history.shift();
      budget -= events.length;
      for (const event of events) this.#removeVersions(event.kv.key);
    }
    // Events of the compact revision stay watchable, but their keys may have older versions to remove.
    if (this.#history.first === this.#compactRevision && this.#swept < this.#compactRevision) {
      for (const event of this.#history.get(this.#compactRevision)) this.#removeVersions(event.kv.key);
    }
    this.#swept = this.#compactRevision;
    return false;
  }

  /**
   * Returns a consistent view of the current state, which can be read incrementally while writes continue. Garbage
   * collection is suspended until it is released.
   */
  export(): StoreExport {
    const { revision, compactRevision, digest } = this;
    const leases = [...this.#leases.values()].map(({ id, ttlSeconds }) => ({ id, ttlSeconds }));
    this.#exports++;
    let isReleased = false;
    return {
      revision,
      compactRevision,
      leases,
      digest,
      base: (after, countMax) => this.#baseAfter(after, countMax, compactRevision),
      events: (at) => (at < this.#history.first ? noEvents : this.#history.get(at)),
      release: () => {
        if (!isReleased) this.#exports--;
        isReleased = true;
      },
    };
  }

  /** Returns the versions at `revision` of up to `countMax` keys from `after` on, and where to continue. */
  #baseAfter(after: string, countMax: number, revision: number): ReturnType<StoreExport["base"]> {
    if (revision === 0) return { kvs: [], next: undefined };
    // A key may move from the live index to the deleted index, or back, between two pages. It stays on the same side of
    // the cursor, so it is still read exactly once.
    const page = (index: OrderedIndex<KeyRecord>): KeyRecord[] => {
      const records: KeyRecord[] = [];
      index.scan(after, undefined, (record) => records.push(record) < countMax);
      return records;
    };
    const records = mergeByKey(page(this.#live), page(this.#tombstoned)).slice(0, countMax);
    const kvs = records.map((record) => versionAt(record, revision)).filter((kv) => kv !== undefined);
    return { kvs, next: records.length < countMax ? undefined : `${records.at(-1)!.key}\0` };
  }

  /**
   * Creates a store to restore an export into. Call `restoreBase` for each base key-value, then `restoreRevision` for
   * each revision from the compact revision on, in order.
   */
  static restore(from: Pick<StoreExport, "compactRevision" | "leases">): Store {
    const { compactRevision } = from;
    const store = new Store({ revision: Math.max(firstRevision, compactRevision - 1), compactRevision });
    store.#swept = compactRevision;
    for (const lease of from.leases) store.#leaseGrant(lease);
    return store;
  }

  restoreBase(kv: KeyValue): void {
    this.#install(kv);
  }

  restoreRevision(events: readonly StorageEvent[]): void {
    // The base already includes the compact revision. Its events are kept only for watches.
    if (this.#revision + 1 === this.#compactRevision) this.#changes.push(...events);
    else for (const event of events) this.#change(event.kv);
    this.#commit();
  }

  // --- Commands

  #txn(request: TxnRequest): TxnResponse {
    const branch = this.#evaluate(request);
    this.#check(branch);
    return this.#run(branch);
  }

  #evaluate(request: TxnRequest): TxnBranch {
    const succeeded = request.compare.every((compare) => this.#holds(compare));
    const ops = succeeded ? request.success : request.failure;
    let nested: TxnBranch[] | undefined;
    for (const op of ops) if (op.type === "txn") (nested ??= []).push(this.#evaluate(op));
    return { succeeded, ops, nested: nested ?? noBranches };
  }

  /** For an absent key all numbers are 0, and every comparison of its value is false. */
  #holds(compare: Compare): boolean {
    if (isSingleKey(compare)) return evaluateCompare(compare, this.get(compare.key));
    const { from, to } = keyIntervalOf(compare.key, compare.rangeEnd);
    let found = false;
    let holds = true;
    this.#live.scan(from, to, ({ head }) => {
      found = true;
      return (holds = evaluateCompare(compare, head));
    });
    return found ? holds : evaluateCompare(compare, undefined);
  }

  /** Throws before the first change, so that a transaction is applied completely or not at all. */
  #check(branch: TxnBranch): void {
    let nested = 0;
    for (const op of branch.ops) {
      switch (op.type) {
        case "range":
          this.#checkRevision(op.revision);
          break;
        case "put":
          if ((op.ignoreValue || op.ignoreLease) && this.get(op.key) === undefined) {
            throw new StorageError("KeyNotFound", "key not found");
          }
          if (op.lease && !op.ignoreLease) this.#requireLease(op.lease);
          break;
        case "delete":
          break;
        case "txn":
          this.#check(branch.nested[nested++]!);
          break;
        default:
          unreachable(op);
      }
    }
  }

  #run(branch: TxnBranch): TxnResponse {
    let nested = 0;
    const responses = branch.ops.map((op): OpResponse => {
      switch (op.type) {
        case "range":
          return { type: "range", ...this.#range(op) };
        case "put":
          return this.#put(op);
        case "delete":
          return this.#delete(op);
        case "txn":
          return { type: "txn", ...this.#run(branch.nested[nested++]!) };
        default:
          return unreachable(op);
      }
    });
    return { succeeded: branch.succeeded, responses, revision: this.#visibleRevision };
  }

  #put(op: Op & { readonly type: "put" }): OpResponse {
    const previous = this.get(op.key);
    const kv: KeyValue = {
      key: previous?.key ?? op.key,
      value: op.ignoreValue ? previous!.value : op.value,
      createRevision: previous?.createRevision ?? this.#revision + 1,
      modRevision: this.#revision + 1,
      version: (previous?.version ?? 0) + 1,
      lease: op.ignoreLease ? previous!.lease : (op.lease ?? 0),
    };
    this.#change(kv);
    return previous !== undefined && op.prevKv ? { type: "put", prevKv: previous } : { type: "put" };
  }

  #overwrite(command: Overwrite): void {
    const old = this.get(command.key);
    if (old?.modRevision !== command.modRevision) return;
    this.#put({ type: "put", key: old.key, value: applyOverwrite(old.value, command), ignoreLease: true });
  }

  #delete(op: Op & { readonly type: "delete" }): OpResponse {
    const deleted: KeyValue[] = [];
    if (isSingleKey(op)) {
      const kv = this.get(op.key);
      if (kv !== undefined) deleted.push(kv);
    } else {
      const { from, to } = keyIntervalOf(op.key, op.rangeEnd);
      this.#live.scan(from, to, (record) => deleted.push(record.head) > 0);
    }
    for (const kv of deleted) this.#change(tombstone(kv.key, this.#revision + 1));
    return { type: "delete", deleted: deleted.length, prevKvs: op.prevKv ? deleted : [] };
  }

  #leaseGrant(request: Lease): void {
    if (this.#leases.has(request.id)) throw new StorageError("LeaseExists", "lease already exists");
    this.#digest = addDigest(this.#digest, digestOfNumbers(request.id, request.ttlSeconds));
    this.#leases.set(request.id, { id: request.id, ttlSeconds: request.ttlSeconds, keys: new Set() });
  }

  #leaseRevoke(id: number): void {
    const lease = this.#requireLease(id);
    // The keys are sorted, because the order of events must be the same on all members.
    for (const key of [...lease.keys].sort()) this.#change(tombstone(key, this.#revision + 1));
    this.#leases.delete(id);
    this.#digest = removeDigest(this.#digest, digestOfNumbers(id, lease.ttlSeconds));
  }

  #compact(revision: number): void {
    if (revision <= this.#compactRevision) throw this.#compacted();
    if (revision > this.#revision) throw futureRevision();
    this.#compactRevision = revision;
  }

  // --- State

  /** Makes `kv` (maybe a tombstone) the newest version of its key. */
  #change(kv: KeyValue): void {
    const previous = this.#install(kv);
    const type = isTombstone(kv) ? "delete" : "put";
    this.#changes.push(previous === undefined ? { type, kv } : { type, kv, prevKv: previous });
  }

  /** Returns the version before the revision of `kv`, or undefined if the key did not exist then. */
  #install(kv: KeyValue): KeyValue | undefined {
    const record = this.#records.get(kv.key);
    this.#valueBytes += kv.value.length - (record?.head.value.length ?? 0);
    if (record === undefined) {
      assert(!isTombstone(kv), "store: deleting an absent key");
      const created: KeyRecord = { key: kv.key, head: kv, digest: digestOfKeyValue(kv), older: undefined };
      this.#digest = addDigest(this.#digest, created.digest);
      this.#records.set(kv.key, created);
      this.#live.insert(created);
      this.#attach(kv);
      return undefined;
    }
    const head = record.head;
    this.#detach(head);
    this.#attach(kv);
    // After two changes of a key in one revision, only the last is visible.
    if (head.modRevision < kv.modRevision) {
      if (record.older === undefined) record.older = [head];
      else record.older.push(head);
    }
    record.head = kv;
    const digest = isTombstone(kv) ? 0 : digestOfKeyValue(kv);
    this.#digest = addDigest(removeDigest(this.#digest, record.digest), digest);
    record.digest = digest;
    if (isTombstone(kv) && !isTombstone(head)) {
      this.#live.remove(kv.key);
      this.#tombstoned.insert(record);
    } else if (!isTombstone(kv) && isTombstone(head)) {
      this.#tombstoned.remove(kv.key);
      this.#live.insert(record);
    }
    const before = record.older?.at(-1);
    return before === undefined || isTombstone(before) ? undefined : before;
  }

  #attach(kv: KeyValue): void {
    if (kv.lease !== 0) this.#leases.get(kv.lease)?.keys.add(kv.key);
  }

  #detach(kv: KeyValue): void {
    if (kv.lease !== 0) this.#leases.get(kv.lease)?.keys.delete(kv.key);
  }

  /** Turns the pending changes, if any, into a new revision. */
  #commit(): readonly StorageEvent[] {
    const events = this.#changes;
    if (events.length === 0) return noEvents;
    this.#changes = [];
    this.#revision++;
    this.#history.append(this.#revision, events);
    return events;
  }

  /** The newest revision for reads within the running command. */
  get #visibleRevision(): number {
    return this.#changes.length > 0 ? this.#revision + 1 : this.#revision;
  }

  /** Removes the versions of a key that are older than the one at the compact revision. */
  #removeVersions(key: string): void {
    const record = this.#records.get(key);
    if (record === undefined) return;
    if (record.head.modRevision <= this.#compactRevision) {
      record.older = undefined;
      if (!isTombstone(record.head)) return;
      this.#records.delete(key);
      this.#tombstoned.remove(key);
      return;
    }
    const older = record.older;
    if (older === undefined) return;
    let keep = older.length - 1;
    while (keep >= 0 && older[keep]!.modRevision > this.#compactRevision) keep--;
    // `keep` is the version at the compact revision. A tombstone there need not be kept.
    if (keep >= 0 && isTombstone(older[keep]!)) keep++;
    if (keep > 0) older.splice(0, keep);
    if (older.length === 0) record.older = undefined;
  }

  // --- Reading

  #range(request: RangeRequest): RangeResponse {
    const revision = this.#visibleRevision;
    const at = request.revision && request.revision < revision ? request.revision : undefined;
    const limit = request.countOnly ? 0 : request.limit || Number.POSITIVE_INFINITY;
    const found = at === undefined ? this.#rangeNewest(request, limit) : this.#rangePast(request, at, limit);
    return {
      kvs: request.keysOnly ? found.kvs.map((kv) => ({ ...kv, value: noBytes })) : found.kvs,
      count: found.count,
      more: !request.countOnly && found.kvs.length < found.count,
      revision,
    };
  }

  #rangeNewest(request: RangeRequest, limit: number): { readonly kvs: readonly KeyValue[]; readonly count: number } {
    if (isSingleKey(request)) {
      const kv = this.get(request.key);
      return { kvs: kv !== undefined && limit > 0 ? [kv] : [], count: kv === undefined ? 0 : 1 };
    }
    const { from, to } = keyIntervalOf(request.key, request.rangeEnd);
    const kvs: KeyValue[] = [];
    if (limit > 0) this.#live.scan(from, to, (record) => kvs.push(record.head) < limit);
    return { kvs, count: this.#live.count(from, to) };
  }

  #rangePast(
    request: RangeRequest,
    revision: number,
    limit: number,
  ): { readonly kvs: readonly KeyValue[]; readonly count: number } {
    if (isSingleKey(request)) {
      const record = this.#records.get(request.key);
      const kv = record && versionAt(record, revision);
      return { kvs: kv !== undefined && limit > 0 ? [kv] : [], count: kv === undefined ? 0 : 1 };
    }
    const interval = keyIntervalOf(request.key, request.rangeEnd);
    const count = this.#countPast(interval, revision, limit);
    const read = (index: OrderedIndex<KeyRecord>): readonly KeyValue[] =>
      collect(index, interval, revision, count === undefined ? Infinity : limit);
    const kvs = mergeByKey(read(this.#live), read(this.#tombstoned));
    return { kvs: kvs.length > limit ? kvs.slice(0, limit) : kvs, count: count ?? kvs.length };
  }

  /**
   * Counts by undoing the later changes, so that each page of a long list does not read all that follow. Returns
   * undefined if reading the keys is cheaper.
   */
  #countPast(interval: KeyInterval, revision: number, limit: number): number | undefined {
    let count = this.#live.count(interval.from, interval.to);
    if (this.#visibleRevision - revision >= count - limit) return undefined;
    for (let later = revision + 1; later <= this.#visibleRevision; later++) {
      for (const { kv } of later > this.#revision ? this.#changes : this.#history.get(later))
        if (kv.version <= 1 && intervalContains(interval, kv.key)) count += isTombstone(kv) ? 1 : -1;
    }
    return count;
  }

  #checkRevision(revision: number | undefined): void {
    if (!revision) return;
    if (revision > this.#revision) throw futureRevision();
    if (revision < this.#compactRevision) throw this.#compacted();
  }

  #compacted(): StorageError {
    return new StorageError("Compacted", "required revision has been compacted", {
      compactRevision: this.#compactRevision,
    });
  }

  #requireLease(id: number): LeaseRecord {
    const lease = this.#leases.get(id);
    if (lease === undefined) throw new StorageError("LeaseNotFound", "requested lease not found");
    return lease;
  }
}

const originOfEmpty = { revision: firstRevision, compactRevision: 0 };

export function isTombstone(kv: KeyValue): boolean {
  return kv.version === 0;
}

function tombstone(key: string, modRevision: number): KeyValue {
  return { key, value: noBytes, createRevision: 0, modRevision, version: 0, lease: 0 };
}

function withoutPrevious(event: StorageEvent): StorageEvent {
  return event.prevKv === undefined ? event : { type: event.type, kv: event.kv };
}

function futureRevision(): StorageError {
  return new StorageError("FutureRevision", "required revision is a future revision");
}

/** Returns the version at `revision`, or undefined when the key did not exist then. */
function versionAt(record: KeyRecord, revision: number): KeyValue | undefined {
  let kv: KeyValue | undefined = record.head;
  if (kv.modRevision > revision) kv = record.older?.findLast((version) => version.modRevision <= revision);
  return kv === undefined || isTombstone(kv) ? undefined : kv;
}

function collect(
  index: OrderedIndex<KeyRecord>,
  { from, to }: KeyInterval,
  revision: number,
  limit: number,
): readonly KeyValue[] {
  const kvs: KeyValue[] = [];
  index.scan(from, to, (record) => {
    const kv = versionAt(record, revision);
    if (kv !== undefined) kvs.push(kv);
    return kvs.length < limit;
  });
  return kvs;
}

/** Merges two lists that are sorted by key and share none. */
function mergeByKey<T extends { readonly key: string }>(left: readonly T[], right: readonly T[]): readonly T[] {
  if (right.length === 0) return left;
  if (left.length === 0) return right;
  const merged: T[] = [];
  let l = 0;
  for (const item of right) {
    while (l < left.length && left[l]!.key < item.key) merged.push(left[l++]!);
    merged.push(item);
  }
  while (l < left.length) merged.push(left[l++]!);
  return merged;
}
