/** Maps between etcd's API errors and `StorageError`. Clients distinguish the errors by their text. */
import { RpcError } from "#lib/grpc/index.ts";
import type { GrpcCode } from "#lib/grpc/index.ts";
import { StorageError } from "#store/mvcc/index.ts";
import type { StorageErrorType } from "#store/mvcc/index.ts";

const known = {
  emptyKey: ["InvalidArgument", "etcdserver: key is not provided"],
  keyNotFound: ["InvalidArgument", "etcdserver: key not found"],
  valueProvided: ["InvalidArgument", "etcdserver: value is provided"],
  leaseProvided: ["InvalidArgument", "etcdserver: lease is provided"],
  tooManyOps: ["InvalidArgument", "etcdserver: too many operations in txn request"],
  duplicateKey: ["InvalidArgument", "etcdserver: duplicate key given in txn request"],
  invalidSort: ["InvalidArgument", "etcdserver: invalid sort option"],
  tooLarge: ["InvalidArgument", "etcdserver: request is too large"],
  compacted: ["OutOfRange", "etcdserver: mvcc: required revision has been compacted"],
  futureRevision: ["OutOfRange", "etcdserver: mvcc: required revision is a future revision"],
  noSpace: ["ResourceExhausted", "etcdserver: mvcc: database space exceeded"],
  tooManyRequests: ["ResourceExhausted", "etcdserver: too many requests"],
  leaseNotFound: ["NotFound", "etcdserver: requested lease not found"],
  leaseExists: ["FailedPrecondition", "etcdserver: lease already exists"],
  leaseTtlTooLarge: ["OutOfRange", "etcdserver: too large lease TTL"],
  noLeader: ["Unavailable", "etcdserver: no leader"],
  notLeader: ["FailedPrecondition", "etcdserver: not leader"],
  leaderChanged: ["Unavailable", "etcdserver: leader changed"],
  timeout: ["Unavailable", "etcdserver: request timed out"],
  stopped: ["Unavailable", "etcdserver: server stopped"],
  authNotEnabled: ["FailedPrecondition", "etcdserver: authentication is not enabled"],
} as const satisfies Record<string, readonly [GrpcCode, string]>;

export function etcdError(name: keyof typeof known, cause?: unknown): RpcError {
  const [code, message] = known[name];
  return new RpcError(code, message, { cause });
}

const ofStorage: Record<StorageErrorType, keyof typeof known> = {
  Compacted: "compacted",
  FutureRevision: "futureRevision",
  LeaseNotFound: "leaseNotFound",
  LeaseExists: "leaseExists",
  KeyNotFound: "keyNotFound",
  DuplicateKey: "duplicateKey",
  TooLarge: "tooLarge",
  NoSpace: "noSpace",
  NotLeader: "noLeader",
  ProposalDropped: "tooManyRequests",
  OutcomeUnknown: "timeout",
  Closed: "stopped",
};

/** Converts a StorageError to the etcd error that clients expect. Other errors are returned unchanged. */
export function rpcErrorOf(error: unknown): unknown {
  return error instanceof StorageError ? etcdError(ofStorage[error.type], error) : error;
}

const toStorage: Partial<Record<keyof typeof known, StorageErrorType>> = {
  compacted: "Compacted",
  futureRevision: "FutureRevision",
  leaseNotFound: "LeaseNotFound",
  leaseExists: "LeaseExists",
  leaseTtlTooLarge: "TooLarge",
  keyNotFound: "KeyNotFound",
  duplicateKey: "DuplicateKey",
  tooLarge: "TooLarge",
  tooManyOps: "TooLarge",
  noSpace: "NoSpace",
  noLeader: "NotLeader",
  notLeader: "NotLeader",
  leaderChanged: "NotLeader",
  tooManyRequests: "ProposalDropped",
};
const byMessage = new Map(
  Object.entries(known).map(([name, [, message]]) => [message as string, toStorage[name as keyof typeof known]]),
);

/** Returns the StorageError type for an etcd server error, or undefined if there is no equivalent. */
export function storageErrorTypeOf(error: RpcError): StorageErrorType | undefined {
  return byMessage.get(error.message);
}
