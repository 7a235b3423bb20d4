/**
 * Implements `Storage` on an external etcd cluster, with the same keys and revisions.
 *
 * Failed reads, and calls that failed before being sent, are retried on the next endpoint until the timeout. A write
 * that was sent but got no response fails with `OutcomeUnknown` and is never resent.
 */
import { type Cancel, errorMessage, randomId, type World } from "#lib/base/index.ts";
import { connectGrpc, RpcError } from "#lib/grpc/index.ts";
import type { ClientMethod, ClientTls, GrpcConnection, MessageInit } from "#lib/grpc/index.ts";
import { StorageError } from "#store/mvcc/index.ts";
import type {
  AppliedRevision,
  GrantedLease,
  LeaseReader,
  LeaseTimeToLive,
  Op,
  RangeRequest,
  RangeResponse,
  Storage,
  TxnRequest,
  TxnResponse,
  WatchHandle,
  WatchRequest,
  WatchSink,
} from "#store/mvcc/index.ts";
import { ClusterConnection } from "./cluster-connection.ts";
import { rangeFromWire, rangeToWire, txnFromWire, txnToWire } from "../convert.ts";
import { storageErrorTypeOf } from "../errors.ts";
import * as messages from "../messages.ts";
import type { ResponseHeader } from "../messages.ts";
import { WatchClient } from "./watch-client.ts";
import type { WatchCallEvents } from "./watch-client.ts";

export interface EtcdStorageOptions {
  readonly world: Pick<World, "clock" | "random" | "log">;
  /** One endpoint per member: `http://host:port` or `https://host:port`. */
  readonly endpoints: readonly string[];
  /** Applies to `https` endpoints. Defaults to the system's trusted CAs and no client certificate. */
  readonly tls?: ClientTls | undefined;
}

export interface EtcdStorage extends Storage, LeaseReader {
  /** Cancels all watches and calls. Idempotent. */
  close(): Promise<void>;
}

/** Timeout for a call, including retries. */
export const callTimeoutMs = 10_000;
/** Delay before retrying a failed read. */
const retryMs = 50;
const defaultPort = 2379;

const method = <Request, Response>(
  path: string,
  request: ClientMethod<Request, Response>["request"],
  response: ClientMethod<Request, Response>["response"],
): ClientMethod<Request, Response> => ({ path: `/etcdserverpb.${path}`, request, response });

const rangeMethod = method("KV/Range", messages.WireRangeRequest, messages.WireRangeResponse);
const txnMethod = method("KV/Txn", messages.WireTxnRequest, messages.WireTxnResponse);
const compactMethod = method("KV/Compact", messages.CompactionRequest, messages.HeaderOnly);
const grantMethod = method("Lease/LeaseGrant", messages.LeaseGrantRequest, messages.LeaseGrantResponse);
const revokeMethod = method("Lease/LeaseRevoke", messages.LeaseIdRequest, messages.HeaderOnly);
const keepAliveMethod = method("Lease/LeaseKeepAlive", messages.LeaseIdRequest, messages.LeaseKeepAliveResponse);
const timeToLiveMethod = method(
  "Lease/LeaseTimeToLive",
  messages.LeaseTimeToLiveRequest,
  messages.LeaseTimeToLiveResponse,
);
const leasesMethod = method("Lease/LeaseLeases", messages.Empty, messages.LeaseLeasesResponse);
const watchMethod: ClientMethod<messages.WireWatchRequest, messages.WatchResponse> = {
  ...method("Watch/Watch", messages.WireWatchRequest, messages.WatchResponse),
  // This header makes a member without a leader end the call. Otherwise its watches would stall.
  metadata: [["hasleader", "true"]],
};

/** Resolves once a member responds. Rejects with the cause if none does within `callTimeoutMs`. */
export async function createEtcdStorage(options: EtcdStorageOptions): Promise<EtcdStorage> {
  const storage = new RemoteStorage(options);
  try {
    await storage.range({ key: "\0", countOnly: true });
  } catch (error) {
    await storage.close();
    throw error;
  }
  return storage;
}

type Done = (error: RpcError | undefined, response: unknown) => void;

/** The returned function cancels the attempt. */
type Attempt = (connection: GrpcConnection, onDone: Done) => () => void;

class RemoteStorage implements EtcdStorage {
  readonly #world: EtcdStorageOptions["world"];
  readonly #cluster: ClusterConnection;
  readonly #watches: WatchClient;
  /** Abort functions for in-flight calls. */
  readonly #calls = new Set<(reason: StorageError) => void>();
  #revision = 0;
  #closed: StorageError | undefined;

  constructor({ world, endpoints, tls }: EtcdStorageOptions) {
    if (endpoints.length === 0) throw new RangeError("at least one etcd endpoint is required");
    this.#world = world;
    const addresses = new Map(endpoints.map((endpoint) => [endpoint, addressOf(endpoint)]));
    this.#cluster = new ClusterConnection({
      world,
      endpoints,
      connect: (endpoint, onClosed) => {
        const { hostname, port, isSecure } = addresses.get(endpoint)!;
        return connectGrpc({ world, hostname, port, tls: isSecure ? (tls ?? {}) : undefined, onClosed });
      },
    });
    this.#watches = new WatchClient({
      world,
      open: (events) => this.#openWatch(events),
      revision: () => this.#revision,
      onRevision: (revision) => this.#sawRevision(revision),
    });
  }

  get revision(): number {
    return this.#revision;
  }

  async range(request: RangeRequest): Promise<RangeResponse> {
    try {
      return rangeFromWire(await this.#unary(rangeMethod, rangeToWire(request), { isWrite: false }));
    } catch (error) {
      if (!(error instanceof StorageError) || error.type !== "Compacted" || !request.revision) throw error;
      const compactRevision = await this.#compactRevision(request.revision);
      throw new StorageError("Compacted", error.message, { compactRevision, cause: error });
    }
  }

  /**
   * Returns etcd's compact revision. etcd reports that revision only to watches, so this opens a watch from a compacted
   * revision.
   */
  #compactRevision(revision: number): Promise<number> {
    return new Promise((resolve) => {
      const done = (compactRevision: number): void => {
        cancelTimer();
        watch.cancel();
        resolve(compactRevision);
      };
      const cancelTimer = this.#world.clock.after(callTimeoutMs, () => done(0));
      const watch = this.#watches.watch(
        { key: "\0", startRevision: revision },
        { onEvents: () => {}, onClosed: (reason) => done(reason?.compactRevision ?? 0) },
      );
    });
  }

  async txn(request: TxnRequest): Promise<TxnResponse> {
    const ops = [...request.success, ...request.failure];
    checkKeys(ops);
    return txnFromWire(await this.#unary(txnMethod, txnToWire(request), { isWrite: ops.some(isWrite) }));
  }

  watch(request: WatchRequest, sink: WatchSink): WatchHandle {
    if (this.#closed !== undefined) throw this.#closed;
    return this.#watches.watch(request, sink);
  }

  async leaseGrant(request: { readonly id?: number; readonly ttlSeconds: number }): Promise<GrantedLease> {
    const ttl = Math.max(1, Math.ceil(request.ttlSeconds));
    for (;;) {
      // Choose the ID here, because an ID chosen by etcd may exceed `Number.MAX_SAFE_INTEGER`.
      const id = request.id || randomId(this.#world.random);
      try {
        const granted = await this.#unary(grantMethod, { id: BigInt(id), ttl }, { isWrite: true });
        return { id, ttlSeconds: granted.ttl, ...appliedAt(granted) };
      } catch (error) {
        if (request.id || !(error instanceof StorageError) || error.type !== "LeaseExists") throw error;
      }
    }
  }

  async leaseKeepAlive(id: number): Promise<{ readonly ttlSeconds: number }> {
    const attempt: Attempt = (connection, onDone) => {
      const call = connection.call(keepAliveMethod, {
        onMessage: (response) => {
          call.cancel();
          onDone(undefined, response);
        },
        onEnd: (error) => onDone(error ?? new RpcError("Unavailable", "etcd ended the call"), undefined),
      });
      call.send({ id: BigInt(id) });
      return call.cancel;
    };
    const { ttl } = (await this.#attempts(attempt, { isWrite: false })) as { readonly ttl: number };
    if (ttl <= 0) throw new StorageError("LeaseNotFound", "requested lease not found");
    return { ttlSeconds: ttl };
  }

  async leaseRevoke(id: number): Promise<AppliedRevision> {
    return appliedAt(await this.#unary(revokeMethod, { id: BigInt(id) }, { isWrite: true }));
  }

  async leases(): Promise<readonly number[]> {
    const { leases } = await this.#unary(leasesMethod, {}, { isWrite: false });
    // Other clients' lease IDs may exceed `Number.MAX_SAFE_INTEGER`.
    return leases.map(({ id }) => Number(id)).filter((id) => Number.isSafeInteger(id));
  }

  async leaseTimeToLive(id: number): Promise<LeaseTimeToLive | undefined> {
    const lease = await this.#unary(timeToLiveMethod, { id: BigInt(id), keys: true }, { isWrite: false });
    if (lease.ttl < 0) return undefined;
    return { ttlSeconds: lease.ttl, grantedTtlSeconds: lease.grantedTtl, keys: lease.keys };
  }

  async compact(revision: number): Promise<AppliedRevision> {
    return appliedAt(await this.#unary(compactMethod, { revision }, { isWrite: true }));
  }

  close(): Promise<void> {
    if (this.#closed === undefined) {
      const reason = (this.#closed = new StorageError("Closed", "the storage is closed"));
      this.#watches.close(reason);
      for (const end of [...this.#calls]) end(reason);
      this.#cluster.close();
    }
    return Promise.resolve();
  }

  // --- Calls

  async #unary<Request, Response extends { readonly header: ResponseHeader | undefined }>(
    called: ClientMethod<Request, Response>,
    request: MessageInit<Request>,
    options: { readonly isWrite: boolean },
  ): Promise<Response> {
    const attempt: Attempt = (connection, onDone) => connection.unary(called, request, onDone);
    const response = (await this.#attempts(attempt, options)) as Response;
    this.#sawRevision(response.header?.revision ?? 0);
    return response;
  }

  #sawRevision(revision: number): void {
    if (revision > this.#revision) this.#revision = revision;
  }

  /** Retries until the attempt succeeds, fails permanently or times out. */
  #attempts(attempt: Attempt, { isWrite: isWriting }: { readonly isWrite: boolean }): Promise<unknown> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed);
    return new Promise((resolve, reject) => {
      /** Cancels the current step: the wait for a connection, the attempt or the retry delay. */
      let giveUp = (): void => {};
      /** Whether an attempt is in flight. */
      let isSent = false;
      const settle = (action: () => void): void => {
        cancelDeadline();
        this.#calls.delete(end);
        action();
      };
      const end = (reason: unknown): void => {
        settle(() => {
          giveUp();
          reject(isWriting && isSent ? outcomeUnknown(reason) : reason);
        });
      };
      const cancelDeadline = this.#world.clock.after(callTimeoutMs, () => {
        const problem = isSent ? "the endpoint is not responding" : this.#cluster.lastProblem.message;
        end(new StorageError("NotLeader", `no etcd member can be reached: ${problem}`));
      });
      const retry = (): void => {
        giveUp = this.#world.clock.after(retryMs, start);
      };
      const start = (): void => {
        giveUp = this.#cluster.use((connection) => {
          isSent = true;
          try {
            return attempt(connection, (error, response) => {
              isSent = false;
              if (error === undefined) return settle(() => resolve(response));
              const failure = finalError(error, isWriting);
              if (failure !== undefined) return settle(() => reject(failure));
              // The member has no leader, but another member may.
              if (!error.isUnsent) this.#cluster.avoid(connection);
              retry();
            });
          } catch (error) {
            // The request could not be encoded.
            settle(() => reject(error));
            return () => {};
          }
        });
      };
      this.#calls.add(end);
      start();
    });
  }

  #openWatch(events: WatchCallEvents): Cancel {
    return this.#cluster.use((connection) => {
      const call = connection.call(watchMethod, {
        onMessage: (response) => events.onResponse(response),
        onEnd: (error) => {
          if (error !== undefined && !error.isUnsent) this.#cluster.avoid(connection);
          events.onEnd(error);
        },
      });
      events.onOpen(call);
      return call.cancel;
    });
  }
}

/** Returns the error to report, or undefined if the call can be retried. */
function finalError(error: RpcError, isWriting: boolean): unknown {
  if (error.message === proposalDropped) return storageError("ProposalDropped", error);
  const type = storageErrorTypeOf(error);
  // For a write, "leader changed" does not reveal whether it was committed.
  if (type !== undefined && type !== "NotLeader") return storageError(type, error);
  if (error.isUnsent) return undefined;
  if (error.code === "ResourceExhausted") return storageError("TooLarge", error);
  if (permanentCodes.has(error.code)) return error;
  return isWriting ? outcomeUnknown(error) : undefined;
}

/** etcd sends this Raft error without a distinct code, so it can only be recognized by its text. */
const proposalDropped = "raft proposal dropped";
/** Errors caused by the request itself, for which a retry would fail again. */
const permanentCodes: ReadonlySet<string> = new Set([
  "InvalidArgument",
  "NotFound",
  "AlreadyExists",
  "PermissionDenied",
  "FailedPrecondition",
  "OutOfRange",
  "Unimplemented",
  "Unauthenticated",
]);

function storageError(type: StorageError["type"], cause: RpcError): StorageError {
  const message = cause.message.replace(/^etcdserver: (mvcc: )?/, "");
  return new StorageError(type, message, { cause });
}

function outcomeUnknown(cause: unknown): StorageError {
  return new StorageError("OutcomeUnknown", `the write may or may not have happened: ${errorMessage(cause)}`, {
    cause,
  });
}

function isWrite(op: Op): boolean {
  if (op.type === "txn") return [...op.success, ...op.failure].some(isWrite);
  return op.type !== "range";
}

function checkKeys(ops: readonly Op[]): void {
  for (const op of ops) {
    if (op.type === "txn") checkKeys([...op.success, ...op.failure]);
    else if (op.type === "put" && op.key === "") throw new RangeError("cannot put an empty key");
  }
}

function addressOf(endpoint: string): { readonly hostname: string; readonly port: number; readonly isSecure: boolean } {
  const url = URL.canParse(endpoint) ? new URL(endpoint) : undefined;
  if (url === undefined || (url.protocol !== "http:" && url.protocol !== "https:")) {
    throw new RangeError(`"${endpoint}" is not a valid etcd endpoint; use the form https://host:${defaultPort}`);
  }
  const isSecure = url.protocol === "https:";
  // `URL` omits the scheme's default port.
  const port =
    Number(url.port) ||
    (endpoint.replace(/\/+$/, "").endsWith(isSecure ? ":443" : ":80") ? (isSecure ? 443 : 80) : defaultPort);
  return { hostname: url.hostname.replace(/^\[|\]$/g, ""), port, isSecure };
}

const appliedAt = ({ header }: { readonly header?: AppliedRevision | undefined }): AppliedRevision => ({
  revision: header?.revision ?? 0,
});
