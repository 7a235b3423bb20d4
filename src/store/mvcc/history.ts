/** Reads old states, further back than `Storage` keeps them. */
import type { KeyValue } from "./storage.ts";

export interface History {
  /** Returns false for keys without a recorded history. */
  keeps(key: string): boolean;
  /** Returns the newest revision at that revision or time. Rejects with HistoryError. */
  resolve(at: PointInTime): Promise<Moment>;
  /** Does the same as `Storage.range`, at a revision that `resolve` returned. */
  range(request: HistoryRangeRequest): Promise<HistoryRangeResponse>;
  /** Returns the versions of one key, newest first. */
  versions(request: { readonly key: string; readonly limit: number }): Promise<readonly HistoryVersion[]>;
}

export type PointInTime = { readonly revision: number } | { readonly timeMs: number };

export interface Moment {
  readonly revision: number;
  /**
   * `timeMs` is the wall-clock time at which this replica received the revision. It never decreases from one revision
   * to the next.
   */
  readonly timeMs: number;
}

export interface HistoryRangeRequest {
  readonly key: string;
  /** If `rangeEnd` is absent, only `key` is read. Otherwise the range is the half-open interval. */
  readonly rangeEnd?: string;
  readonly revision?: number;
  readonly limit?: number;
}

export type HistoryKeyValue = Pick<KeyValue, "key" | "value" | "modRevision">;

export interface HistoryRangeResponse {
  readonly kvs: readonly HistoryKeyValue[];
  /** `count` is the number of keys in the interval, regardless of limit. */
  readonly count: number;
  readonly more: boolean;
  readonly revision: number;
}

export interface HistoryVersion extends Moment {
  /** `value` is undefined when the key was deleted. */
  readonly value: Uint8Array | undefined;
}

/** `Gap` means that nothing was recorded before `oldest` for some time, although there are older records. */
export class HistoryError extends Error {
  override readonly name = "HistoryError";
  readonly type: "TooOld" | "Gap" | "Future" | "Unavailable";
  readonly oldest: Moment | undefined;
  constructor(type: HistoryError["type"], message: string, oldest?: Moment) {
    super(message);
    this.type = type;
    this.oldest = oldest;
  }
}
