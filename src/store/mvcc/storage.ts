/**
 * The interface between the API server and every store: key-value pairs with revisions, and the semantics of etcd v3.
 * Implementations are the embedded member, a store in memory for tests, and a client of an external etcd. The tests in
 * test/conformance/storage run on all of them.
 *
 * Keys are *binary strings*: one UTF-16 code unit per byte (0–255), so that JS string order is etcd's byte order.
 * Values are opaque bytes. A Uint8Array must not be changed after it was passed to the storage or received from it.
 */
export interface Storage {
  /** The newest revision this replica has applied. 1 for an empty store, as in etcd. */
  readonly revision: number;
  /** Reads at one revision (the newest by default). Rejects with StorageError `Compacted` or `FutureRevision`. */
  range(request: RangeRequest): Promise<RangeResponse>;
  /** The write is durable once the promise resolves. A write that changes something makes exactly one new revision. */
  txn(request: TxnRequest): Promise<TxnResponse>;
  /** Delivers the events in revision order, all events of one revision in one batch; see {@link WatchSink}. */
  watch(request: WatchRequest, sink: WatchSink): WatchHandle;
  /** Creates a lease. When it expires, its keys are deleted in the same revision on all members. */
  leaseGrant(request: { readonly id?: number; readonly ttlSeconds: number }): Promise<GrantedLease>;
  leaseKeepAlive(id: number): Promise<{ readonly ttlSeconds: number }>;
  leaseRevoke(id: number): Promise<AppliedRevision>;
  /** Removes history up to and including `revision`, except for the newest value of each key. */
  compact(revision: number): Promise<AppliedRevision>;
}

export interface AppliedRevision {
  /** The revision right after the command was applied. The store may have advanced by the time the caller sees it. */
  readonly revision: number;
}

export interface GrantedLease extends AppliedRevision {
  readonly id: number;
  readonly ttlSeconds: number;
}

/** Separate from `Storage`, because the API server does not need it. */
export interface LeaseReader {
  leases(): Promise<readonly number[]>;
  /** Returns undefined if the lease does not exist. */
  leaseTimeToLive(id: number): Promise<LeaseTimeToLive | undefined>;
}

export interface LeaseTimeToLive {
  /** Remaining time. */
  readonly ttlSeconds: number;
  readonly grantedTtlSeconds: number;
  /** The keys are sorted. */
  readonly keys: readonly string[];
}

export interface KeyValue {
  readonly key: string;
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  /** 1 on creation, incremented on each change. */
  readonly version: number;
  /** 0 means that the key has no lease. */
  readonly lease: number;
}

export interface RangeRequest {
  readonly key: string;
  /**
   * If `rangeEnd` is absent, the range is only `key`. With `"\0"` it is all keys ≥ `key`. Otherwise it is the half-open
   * interval [key, rangeEnd).
   */
  readonly rangeEnd?: string;
  /** The revision to read. If absent or 0, reads the latest. */
  readonly revision?: number;
  /** Absent or 0 means no limit. */
  readonly limit?: number;
  readonly keysOnly?: boolean;
  readonly countOnly?: boolean;
  /** Allows a stale read from the local replica. Reads are linearizable by default. */
  readonly serializable?: boolean;
}

export interface RangeResponse {
  readonly kvs: readonly KeyValue[];
  /** Number of keys in the range, regardless of `limit`. */
  readonly count: number;
  readonly more: boolean;
  /** The store's current revision, not the requested one. */
  readonly revision: number;
}

export type Compare = { readonly key: string; readonly rangeEnd?: string; readonly result: "=" | "!=" | "<" | ">" } & (
  | { readonly target: "version" | "createRevision" | "modRevision" | "lease"; readonly value: number }
  | { readonly target: "value"; readonly value: Uint8Array }
);

export type Op =
  | ({ readonly type: "range" } & RangeRequest)
  | {
      readonly type: "put";
      readonly key: string;
      readonly value: Uint8Array;
      readonly lease?: number;
      readonly prevKv?: boolean;
      readonly ignoreValue?: boolean;
      readonly ignoreLease?: boolean;
    }
  | { readonly type: "delete"; readonly key: string; readonly rangeEnd?: string; readonly prevKv?: boolean }
  | ({ readonly type: "txn" } & TxnRequest);

export interface TxnRequest {
  readonly compare: readonly Compare[];
  readonly success: readonly Op[];
  readonly failure: readonly Op[];
  /**
   * Lets the write wait up to 250 ms to share a disk sync with later writes. It is still durable once acknowledged.
   * Only the embedded member uses this hint.
   */
  readonly isDeferrable?: boolean;
}

export type OpResponse =
  | ({ readonly type: "range" } & RangeResponse)
  | { readonly type: "put"; readonly prevKv?: KeyValue }
  | { readonly type: "delete"; readonly deleted: number; readonly prevKvs: readonly KeyValue[] }
  | ({ readonly type: "txn" } & TxnResponse);

export interface TxnResponse {
  readonly succeeded: boolean;
  readonly responses: readonly OpResponse[];
  readonly revision: number;
}

export interface WatchRequest {
  readonly key: string;
  readonly rangeEnd?: string;
  /** First revision to deliver. If absent or 0, the watch starts after the current revision. */
  readonly startRevision?: number;
  readonly prevKv?: boolean;
  readonly noPut?: boolean;
  readonly noDelete?: boolean;
  /** Requests `onProgress` after some time without events. */
  readonly progressNotify?: boolean;
}

export interface StorageEvent {
  readonly type: "put" | "delete";
  /** For a delete, only key and modRevision are set; the value is empty and the version 0. */
  readonly kv: KeyValue;
  readonly prevKv?: KeyValue;
}

/** Callbacks run synchronously, in order. They must return quickly and must not throw. */
export interface WatchSink {
  /**
   * Receives one or more complete revisions, ascending. Everything up to `revision` has now been delivered to this
   * watch.
   */
  onEvents(events: readonly StorageEvent[], revision: number): void;
  onProgress?(revision: number): void;
  /** Called when the watch ends. A `Compacted` error carries the compact revision, from which the watch can resume. */
  onClosed(reason: StorageError | undefined): void;
}

export interface WatchHandle {
  /** No callback runs after `cancel` returns. Idempotent. */
  cancel(): void;
}

export type StorageErrorType =
  | "Compacted"
  | "FutureRevision"
  | "LeaseNotFound"
  | "LeaseExists"
  | "KeyNotFound"
  | "DuplicateKey"
  | "TooLarge"
  | "NoSpace"
  | "NotLeader"
  /** Too many writes are pending. Nothing was written, and the caller may retry. */
  | "ProposalDropped"
  /** The outcome is unknown: the write may or may not have been applied. */
  | "OutcomeUnknown"
  | "Closed";

export class StorageError extends Error {
  override readonly name = "StorageError";
  readonly type: StorageErrorType;
  readonly compactRevision: number;
  constructor(
    type: StorageErrorType,
    message: string,
    options: { readonly compactRevision?: number; readonly cause?: unknown } = {},
  ) {
    super(message, { cause: options.cause });
    this.type = type;
    this.compactRevision = options.compactRevision ?? 0;
  }
}
