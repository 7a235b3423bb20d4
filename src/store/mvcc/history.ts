/** Reads past states from further back than `Storage` retains. */
import type { KeyValue } from "./storage.ts";

export interface VersionsRequest {
  readonly key: string;
  readonly limit: number;
  /** Skips the versions after this revision. */
  readonly until?: number | undefined;
}

export interface History {
  /** Returns false for keys without a recorded history. */
  keeps(key: string): boolean;
  /** Returns the newest revision at that revision or time. Rejects with HistoryError. */
  resolve(at: PointInTime): Promise<TimestampedRevision>;
  /** Like `Storage.range`, but rejects a revision that `resolve` rejects. */
  range(request: HistoryRangeRequest): Promise<HistoryRangeResponse>;
  /** Returns the versions of one key, newest first. */
  versions(request: VersionsRequest): Promise<readonly HistoryVersion[]>;
}

export type PointInTime = { readonly revision: number } | { readonly timeMs: number };

export interface TimestampedRevision {
  readonly revision: number;
  /** Wall-clock time at which this replica received the revision. Never decreases. */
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
  /** Number of keys in the range, regardless of `limit`. */
  readonly count: number;
  readonly more: boolean;
  readonly revision: number;
}

export interface HistoryVersion extends TimestampedRevision {
  /** Undefined if the key was deleted. */
  readonly value: Uint8Array | undefined;
  /**
   * The last revision at which this version is known to have been current. Infinity for the newest version. A gap
   * hides when a version was replaced, so this can be long before the next version's revision.
   */
  readonly lastKnownRevision: number;
}

/** A failed history query. `Gap` means that the requested time falls in an unrecorded period that ends at `oldest`. */
export class HistoryError extends Error {
  override readonly name = "HistoryError";
  readonly type: "TooOld" | "Gap" | "Future" | "Unavailable";
  readonly oldest: TimestampedRevision | undefined;
  constructor(type: HistoryError["type"], message: string, oldest?: TimestampedRevision) {
    super(message);
    this.type = type;
    this.oldest = oldest;
  }
}
