export type { ApplyResult, StoreCommand } from "./command.ts";
export { txnAsLeader } from "./leader-key.ts";
export type { LeaderKey } from "./leader-key.ts";
export { createMemoryStorage } from "./memory-storage.ts";
export type { MemoryStorage } from "./memory-storage.ts";
export { OrderedIndex } from "./ordered-index.ts";
export { overwriteOf } from "./overwrite.ts";
export { Replica, requestSizeMaxBytes } from "./replica.ts";
export type { ReplicaOptions } from "./replica.ts";
export { StorageError } from "./storage.ts";
export type {
  AppliedRevision,
  Compare,
  GrantedLease,
  KeyValue,
  LeaseReader,
  LeaseTimeToLive,
  Op,
  OpResponse,
  RangeRequest,
  RangeResponse,
  Storage,
  StorageErrorType,
  StorageEvent,
  TxnRequest,
  TxnResponse,
  WatchHandle,
  WatchRequest,
  WatchSink,
} from "./storage.ts";
export { HistoryError } from "./history.ts";
export type {
  TimestampedRevision,
  History,
  HistoryKeyValue,
  HistoryRangeRequest,
  HistoryRangeResponse,
  HistoryVersion,
  VersionsRequest,
  PointInTime,
} from "./history.ts";
export { Store } from "./store.ts";
export type { Lease, StoreExport } from "./store.ts";
