/**
 * The recorder's interface to the history file. Calls are asynchronous because the file is on another thread. See
 * `Archive` for the methods.
 */
import type {
  TimestampedRevision,
  HistoryKeyValue,
  HistoryRangeRequest,
  HistoryRangeResponse,
  HistoryVersion,
  VersionsRequest,
  PointInTime,
} from "#store/mvcc/index.ts";
import type { ArchivedChange, ResolvedRevision } from "./archive/archive.ts";

export interface ArchiveClient {
  newest(): Promise<TimestampedRevision | undefined>;
  changedAfter(request: { readonly revision: number; readonly limit: number }): Promise<readonly string[]>;
  append(changes: readonly ArchivedChange[], moments: readonly TimestampedRevision[]): Promise<void>;
  addListed(listed: readonly HistoryKeyValue[]): Promise<void>;
  endListing(moment: TimestampedRevision): Promise<void>;
  resolve(at: PointInTime): Promise<ResolvedRevision>;
  range(request: HistoryRangeRequest): Promise<HistoryRangeResponse>;
  versions(request: VersionsRequest): Promise<readonly HistoryVersion[]>;
  maintain(nowMs: number): Promise<boolean>;
  close(): Promise<void>;
}
