/**
 * Messages of etcd's v3 API, with etcd's field names and numbers. IDs are exact; other 64-bit integers may be rounded.
 */
import { bool, bytes, id, int, ints, key, keys, list, message, nested, string, strings } from "#lib/grpc/index.ts";
import type { MessageInit, MessageOf, MessageType } from "#lib/grpc/index.ts";

export const ResponseHeader = message({ clusterId: id(1), memberId: id(2), revision: int(3), raftTerm: int(4) });
export type ResponseHeader = MessageOf<typeof ResponseHeader>;
const header = nested(1, () => ResponseHeader);

/** A response with only a header. */
export const HeaderOnly = message({ header });
export const Empty = message({});

// --- KV

export const WireKeyValue = message({
  key: key(1),
  createRevision: int(2),
  modRevision: int(3),
  version: int(4),
  value: bytes(5),
  lease: int(6),
});

export const sortOrders = ["none", "ascend", "descend"] as const;
export const sortTargets = ["key", "version", "createRevision", "modRevision", "value"] as const;

export const WireRangeRequest = message({
  key: key(1),
  rangeEnd: key(2),
  limit: int(3),
  revision: int(4),
  sortOrder: int(5),
  sortTarget: int(6),
  serializable: bool(7),
  keysOnly: bool(8),
  countOnly: bool(9),
  minModRevision: int(10),
  maxModRevision: int(11),
  minCreateRevision: int(12),
  maxCreateRevision: int(13),
});
export type WireRangeRequest = MessageOf<typeof WireRangeRequest>;
export const WireRangeResponse = message({ header, kvs: list(2, () => WireKeyValue), more: bool(3), count: int(4) });
export type WireRangeResponse = MessageOf<typeof WireRangeResponse>;

export const PutRequest = message({
  key: key(1),
  value: bytes(2),
  lease: int(3),
  prevKv: bool(4),
  ignoreValue: bool(5),
  ignoreLease: bool(6),
});
export type PutRequest = MessageOf<typeof PutRequest>;
export const PutResponse = message({ header, prevKv: nested(2, () => WireKeyValue) });

export const DeleteRangeRequest = message({ key: key(1), rangeEnd: key(2), prevKv: bool(3) });
export type DeleteRangeRequest = MessageOf<typeof DeleteRangeRequest>;
export const DeleteRangeResponse = message({ header, deleted: int(2), prevKvs: list(3, () => WireKeyValue) });

export const compareResults = ["=", ">", "<", "!="] as const;
export const compareTargets = ["version", "createRevision", "modRevision", "value", "lease"] as const;

export const WireCompare = message({
  result: int(1),
  target: int(2),
  key: key(3),
  version: int(4),
  createRevision: int(5),
  modRevision: int(6),
  value: bytes(7),
  lease: int(8),
  rangeEnd: key(64),
});
export type WireCompare = MessageOf<typeof WireCompare>;

/** Exactly one of the four fields is set. */
export interface RequestOp {
  readonly range: WireRangeRequest | undefined;
  readonly put: PutRequest | undefined;
  readonly deleteRange: DeleteRangeRequest | undefined;
  readonly txn: WireTxnRequest | undefined;
}
export interface WireTxnRequest {
  readonly compare: readonly WireCompare[];
  readonly success: readonly RequestOp[];
  readonly failure: readonly RequestOp[];
}
export const RequestOp: MessageType<RequestOp> = message({
  range: nested(1, () => WireRangeRequest),
  put: nested(2, () => PutRequest),
  deleteRange: nested(3, () => DeleteRangeRequest),
  txn: nested(4, (): MessageType<WireTxnRequest> => WireTxnRequest),
});
export const WireTxnRequest: MessageType<WireTxnRequest> = message({
  compare: list(1, () => WireCompare),
  success: list(2, () => RequestOp),
  failure: list(3, () => RequestOp),
});

export interface ResponseOp {
  readonly range: WireRangeResponse | undefined;
  readonly put: MessageOf<typeof PutResponse> | undefined;
  readonly deleteRange: MessageOf<typeof DeleteRangeResponse> | undefined;
  readonly txn: WireTxnResponse | undefined;
}
export interface WireTxnResponse {
  readonly header: ResponseHeader | undefined;
  readonly succeeded: boolean;
  readonly responses: readonly ResponseOp[];
}
export const ResponseOp: MessageType<ResponseOp> = message({
  range: nested(1, () => WireRangeResponse),
  put: nested(2, () => PutResponse),
  deleteRange: nested(3, () => DeleteRangeResponse),
  txn: nested(4, (): MessageType<WireTxnResponse> => WireTxnResponse),
});
export const WireTxnResponse: MessageType<WireTxnResponse> = message({
  header,
  succeeded: bool(2),
  responses: list(3, () => ResponseOp),
});

export const CompactionRequest = message({ revision: int(1), physical: bool(2) });

// --- Watch

export const WatchCreateRequest = message({
  key: key(1),
  rangeEnd: key(2),
  startRevision: int(3),
  progressNotify: bool(4),
  filters: ints(5),
  prevKv: bool(6),
  watchId: int(7),
  fragment: bool(8),
});
export type WatchCreateRequest = MessageOf<typeof WatchCreateRequest>;
export const watchFilters = ["noPut", "noDelete"] as const;
const WatchCancelRequest = message({ watchId: int(1) });
/** Exactly one of the three fields is set. */
export const WireWatchRequest = message({
  create: nested(1, () => WatchCreateRequest),
  cancel: nested(2, () => WatchCancelRequest),
  progress: nested(3, () => Empty),
});
export type WireWatchRequest = MessageOf<typeof WireWatchRequest>;

export const eventTypes = ["put", "delete"] as const;
export const WireEvent = message({
  type: int(1),
  kv: nested(2, () => WireKeyValue),
  prevKv: nested(3, () => WireKeyValue),
});
export type WireEvent = MessageOf<typeof WireEvent>;
export const WatchResponse = message({
  header,
  watchId: int(2),
  created: bool(3),
  canceled: bool(4),
  compactRevision: int(5),
  cancelReason: string(6),
  fragment: bool(7),
  events: list(11, () => WireEvent),
});
export type WatchResponse = MessageOf<typeof WatchResponse>;
export type SentWatchResponse = MessageInit<WatchResponse>;
/**
 * An event response is encoded in two parts, so that the second can be shared by all watches with the same request.
 * Protobuf allows fields in any order.
 */
export const WatchResponseOwn = message({ watchId: int(2) });
export const WatchResponseShared = message({ header, fragment: bool(7), events: list(11, () => WireEvent) });

// --- Lease

export const LeaseGrantRequest = message({ ttl: int(1), id: id(2) });
export const LeaseGrantResponse = message({ header, id: id(2), ttl: int(3), error: string(4) });
export const LeaseIdRequest = message({ id: id(1) });
export const LeaseKeepAliveResponse = message({ header, id: id(2), ttl: int(3) });
export const LeaseTimeToLiveRequest = message({ id: id(1), keys: bool(2) });
export const LeaseTimeToLiveResponse = message({ header, id: id(2), ttl: int(3), grantedTtl: int(4), keys: keys(5) });
export const LeaseLeasesResponse = message({ header, leases: list(2, () => LeaseIdRequest) });

// --- Cluster

export const WireMember = message({
  id: id(1),
  name: string(2),
  peerUrls: strings(3),
  clientUrls: strings(4),
  isLearner: bool(5),
});
export const MemberListRequest = message({ linearizable: bool(1) });
export const MemberListResponse = message({ header, members: list(2, () => WireMember) });

// --- Maintenance

export const alarmActions = ["get", "activate", "deactivate"] as const;
export const AlarmRequest = message({ action: int(1), memberId: id(2), alarm: int(3) });
const AlarmMember = message({ memberId: id(1), alarm: int(2) });
export const AlarmResponse = message({ header, alarms: list(2, () => AlarmMember) });
export const StatusResponse = message({
  header,
  version: string(2),
  dbSize: int(3),
  leader: id(4),
  raftIndex: int(5),
  raftTerm: id(6),
  raftAppliedIndex: int(7),
  errors: strings(8),
  dbSizeInUse: int(9),
  isLearner: bool(10),
});
export const HashResponse = message({ header, hash: int(2) });
export const HashKvRequest = message({ revision: int(1) });
export const HashKvResponse = message({ header, hash: int(2), compactRevision: int(3), hashRevision: int(4) });
export const SnapshotResponse = message({ header, remainingBytes: int(2), blob: bytes(3), version: string(4) });

// --- Auth, health

export const AuthStatusResponse = message({ header, enabled: bool(2), authRevision: int(3) });
export const HealthCheckResponse = message({ status: int(1) });
