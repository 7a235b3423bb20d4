/**
 * Implements `Storage` on a local copy of the store. Reads and watches are served locally. Writes go out through
 * `propose` and return through `apply`, and the owner decides what lies between: a log, a quorum or nothing. Timers run
 * only while they are needed.
 */
import { type Cancel, randomId, type World } from "#lib/base/index.ts";
import type { ApplyResult, StoreCommand } from "./command.ts";
import { LeaseClock } from "./lease-clock.ts";
import { checkTxn } from "./request.ts";
import { StorageError } from "./storage.ts";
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
} from "./storage.ts";
import type { Store } from "./store.ts";
import { WatchHub } from "./watch-hub.ts";

/**
 * Maximum transaction size, as measured by `sizeOfTxn`. Kubernetes accepts objects up to 3 MiB, and the rest is for
 * keys.
 */
export const requestSizeMaxBytes = 3 * 1024 * 1024 + 512 * 1024;
/** Interval between progress notifications to idle watches. */
export const progressIntervalMs = 5_000;
/** Events processed per step of background work (watch replay or garbage collection) before yielding. */
const eventsPerTurnMax = 5_000;
/** Delay before retrying a failed revocation of an expired lease. */
const revokeRetryMs = 1_000;
/** About 285 years, as in etcd. */
const ttlSecondsMax = 9_000_000_000;

export interface ReplicaOptions {
  /**
   * Resolves when the command is durable and applied here. Rejects when it was not applied, or when that is unknown.
   */
  readonly propose: (command: StoreCommand) => Promise<ApplyResult>;
  /**
   * Like `propose`, but for revoking an expired lease, which is valid only while this replica is the primary. Defaults
   * to `propose`.
   */
  readonly proposeExpiry?: (command: StoreCommand) => Promise<ApplyResult>;
  /** Forwards a keepalive to the primary. Used only while this replica is not the primary. */
  readonly forwardKeepAlive?: (id: number) => Promise<{ readonly ttlSeconds: number }>;
  /**
   * Queries the primary for a lease's remaining TTL. Used only while this replica is not the primary. Rejects with
   * `LeaseNotFound`.
   */
  readonly forwardTimeToLive?: (id: number) => Promise<{ readonly ttlSeconds: number }>;
  /** Resolves when this replica has applied everything that was acknowledged before the call (ReadIndex). */
  readonly confirmRead: () => Promise<void>;
}

export class Replica implements Storage, LeaseReader {
  readonly #world: Pick<World, "clock" | "random" | "log">;
  #store: Store;
  readonly #options: ReplicaOptions;
  readonly #hub: WatchHub;
  readonly #leases = new LeaseClock();
  /** In-flight revocations, by lease ID. */
  readonly #revoking = new Map<number, Promise<void>>();
  /** Expired leases whose revocation has an unknown outcome and will be retried. */
  readonly #maybeRevoked = new Set<number>();
  #leaseTimer: { readonly atMs: number; readonly cancel: Cancel } | undefined;
  /** Whether this replica's clock decides when leases expire. */
  #isPrimary = true;
  #progressTimer: Cancel | undefined;
  #progressWatches = 0;
  #workTimer: Cancel | undefined;
  #closed: StorageError | undefined;

  constructor(world: Pick<World, "clock" | "random" | "log">, store: Store, options: ReplicaOptions) {
    this.#world = world;
    this.#store = store;
    this.#options = options;
    this.#hub = new WatchHub(store, {
      onSinkError: (error) => world.log.error("watch sink threw; its watch is closed", { error }),
    });
    this.#startLeases();
  }

  get revision(): number {
    return this.#store.revision;
  }

  /**
   * Applies committed commands in log order, then notifies the watches. Synchronous, so that no reader sees half of a
   * batch.
   */
  apply(commands: readonly StoreCommand[]): ApplyResult[] {
    const results = commands.map((command) => {
      // Deliver earlier events to watches before compaction makes them unreadable.
      if (command.type === "compact") this.#hub.publish();
      const result = this.#store.apply(command);
      if (result.type === "done") this.#noteLease(command);
      return result;
    });
    this.#hub.publish();
    this.#scheduleWork();
    return results;
  }

  /** Replaces the state with a newer one. Watches continue, and lease TTLs are reset. */
  replaceStore(store: Store): void {
    this.#store = store;
    this.#hub.replaceSource(store);
    this.#startLeases();
    this.#scheduleWork();
  }

  /**
   * The leader's replica is the primary, and its clock decides when leases expire. A new primary resets every lease to
   * its full TTL.
   */
  setPrimary(isPrimary: boolean): void {
    if (this.#isPrimary === isPrimary) return;
    this.#isPrimary = isPrimary;
    this.#startLeases();
  }

  async range(request: RangeRequest): Promise<RangeResponse> {
    this.#requireOpen();
    if (!request.serializable) await this.#options.confirmRead();
    return this.#store.range(request);
  }

  async txn(request: TxnRequest): Promise<TxnResponse> {
    this.#requireOpen();
    checkTxn(request, requestSizeMaxBytes);
    const command: StoreCommand = { type: "txn", request };
    const result = isReadOnly(request) ? await this.#readTxn(command) : await this.#options.propose(command);
    if (result.type === "refused") throw result.error;
    if (result.type !== "txn") throw new TypeError("a transaction has the result of another command");
    return result.response;
  }

  /** Comparisons and reads change nothing, so they need no log entry. */
  async #readTxn(command: StoreCommand): Promise<ApplyResult> {
    await this.#options.confirmRead();
    return this.#store.apply(command);
  }

  watch(request: WatchRequest, sink: WatchSink): WatchHandle {
    this.#requireOpen();
    const counts = request.progressNotify && sink.onProgress !== undefined;
    let open = true;
    const release = (): void => {
      if (open && counts) this.#countProgress(-1);
      open = false;
    };
    if (counts) this.#countProgress(1);
    const handle = this.#hub.watch(request, {
      onEvents: (events, revision) => sink.onEvents(events, revision),
      onProgress: (revision) => sink.onProgress?.(revision),
      onClosed: (reason) => {
        release();
        sink.onClosed(reason);
      },
    });
    // Start the replay only after the caller has received its handle.
    if (this.#hub.hasUnsynced) queueMicrotask(() => this.#work());
    return {
      cancel: () => {
        release();
        handle.cancel();
      },
    };
  }

  async leaseGrant(request: { readonly id?: number; readonly ttlSeconds: number }): Promise<GrantedLease> {
    this.#requireOpen();
    if (request.ttlSeconds > ttlSecondsMax) throw new StorageError("TooLarge", "too large lease TTL");
    const ttlSeconds = Math.max(1, Math.ceil(request.ttlSeconds));
    for (;;) {
      // Choose the ID before proposing, so that it is the same on all members.
      const id = request.id || randomId(this.#world.random);
      const result = await this.#options.propose({ type: "leaseGrant", id, ttlSeconds });
      if (result.type !== "refused") return { id, ttlSeconds, revision: revisionOf(result) };
      if (request.id) throw result.error;
    }
  }

  async leaseKeepAlive(id: number): Promise<{ readonly ttlSeconds: number }> {
    this.#requireOpen();
    const { confirmRead, forwardKeepAlive } = this.#options;
    if (this.#isPrimary) await confirmRead();
    // An overdue lease is kept alive only if its revocation fails, so the outcome must be known first.
    await this.#revoking.get(id);
    // Another replica may have become the primary meanwhile.
    if (!this.#isPrimary && forwardKeepAlive !== undefined) return forwardKeepAlive(id);
    if (this.#maybeRevoked.has(id))
      throw new StorageError("OutcomeUnknown", "the lease has expired and may have been revoked");
    const lease = this.#store.lease(id);
    if (lease === undefined) throw new StorageError("LeaseNotFound", "requested lease not found");
    this.#leases.start(id, lease.ttlSeconds, this.#world.clock.monotonicMs());
    return { ttlSeconds: lease.ttlSeconds };
  }

  async leases(): Promise<readonly number[]> {
    this.#requireOpen();
    await this.#options.confirmRead();
    return [...this.#store.leases()].map(({ id }) => id);
  }

  async leaseTimeToLive(id: number): Promise<LeaseTimeToLive | undefined> {
    this.#requireOpen();
    await this.#options.confirmRead();
    const lease = this.#store.lease(id);
    if (lease === undefined) return undefined;
    const { forwardTimeToLive } = this.#options;
    const { ttlSeconds } =
      this.#isPrimary || forwardTimeToLive === undefined ? this.timeToLive(id) : await forwardTimeToLive(id);
    return { ttlSeconds, grantedTtlSeconds: lease.ttlSeconds, keys: [...lease.keys].sort() };
  }

  /** Returns the remaining time by this replica's clock, which must be the primary's. Throws `LeaseNotFound`. */
  timeToLive(id: number): { readonly ttlSeconds: number } {
    const remainingMs = this.#leases.remainingMs(id, this.#world.clock.monotonicMs());
    if (remainingMs === undefined) throw new StorageError("LeaseNotFound", "requested lease not found");
    return { ttlSeconds: Math.max(1, Math.ceil(remainingMs / 1000)) };
  }

  leaseRevoke(id: number): Promise<AppliedRevision> {
    return this.#proposeDone({ type: "leaseRevoke", id });
  }

  compact(revision: number): Promise<AppliedRevision> {
    return this.#proposeDone({ type: "compact", revision });
  }

  /** Ends all watches and rejects further requests. Idempotent. */
  close(reason: StorageError = new StorageError("Closed", "the storage is closed")): void {
    if (this.#closed !== undefined) return;
    this.#closed = reason;
    this.#leaseTimer?.cancel();
    this.#progressTimer?.();
    this.#workTimer?.();
    this.#hub.close(reason);
  }

  async #proposeDone(command: StoreCommand): Promise<AppliedRevision> {
    this.#requireOpen();
    const result = await this.#options.propose(command);
    if (result.type === "refused") throw result.error;
    return { revision: revisionOf(result) };
  }

  #requireOpen(): void {
    if (this.#closed !== undefined) throw this.#closed;
  }

  // --- Leases

  #startLeases(): void {
    this.#leases.clear();
    // A new primary has applied everything that was proposed before it was elected.
    this.#maybeRevoked.clear();
    this.#leaseTimer?.cancel();
    this.#leaseTimer = undefined;
    if (!this.#isPrimary) return;
    const now = this.#world.clock.monotonicMs();
    for (const lease of this.#store.leases()) this.#leases.start(lease.id, lease.ttlSeconds, now);
    this.#armLeases();
  }

  #noteLease(command: StoreCommand): void {
    if (!this.#isPrimary) return;
    if (command.type === "leaseGrant") {
      const now = this.#world.clock.monotonicMs();
      this.#leases.start(command.id, command.ttlSeconds, now);
      this.#armLeases(now + command.ttlSeconds * 1000);
    } else if (command.type === "leaseRevoke") {
      this.#leases.delete(command.id);
    }
  }

  /**
   * Sets a single timer for no later than the earliest deadline. Extended deadlines are noticed when the timer fires.
   */
  #armLeases(atMs = this.#leases.nextMs()): void {
    if (atMs === undefined || this.#closed !== undefined) return;
    if (this.#leaseTimer !== undefined) {
      if (this.#leaseTimer.atMs <= atMs) return;
      this.#leaseTimer.cancel();
    }
    const { clock } = this.#world;
    const cancel = clock.after(Math.max(0, Math.ceil(atMs - clock.monotonicMs())), () => {
      this.#leaseTimer = undefined;
      this.#revokeOverdue();
    });
    this.#leaseTimer = { atMs, cancel };
  }

  #revokeOverdue(): void {
    const now = this.#world.clock.monotonicMs();
    const overdue = this.#leases.overdue(now);
    for (const id of overdue) {
      if (!this.#revoking.has(id))
        this.#revoking.set(
          id,
          this.#revoke(id).finally(() => this.#revoking.delete(id)),
        );
    }
    // The overdue leases are being revoked. Failed revocations are retried after a delay.
    const next = this.#leases.nextMs();
    this.#armLeases(next !== undefined && overdue.length > 0 ? Math.max(next, now + revokeRetryMs) : next);
  }

  async #revoke(id: number): Promise<void> {
    try {
      const propose = this.#options.proposeExpiry ?? this.#options.propose;
      const result = await propose({ type: "leaseRevoke", id });
      // A rejected revocation means that the lease no longer exists.
      if (result.type === "refused") this.#leases.delete(id);
      this.#maybeRevoked.delete(id);
    } catch (error) {
      if (error instanceof StorageError && error.type === "OutcomeUnknown") this.#maybeRevoked.add(id);
      // The lease stays overdue, so the timer retries the revocation.
      this.#world.log.warn("failed to revoke an expired lease", { lease: id, error });
    }
  }

  // --- Background work

  #scheduleWork(): void {
    if (this.#workTimer !== undefined || this.#closed !== undefined) return;
    if (!this.#hub.hasUnsynced && !this.#store.hasGarbage) return;
    this.#workTimer = this.#world.clock.after(0, () => {
      this.#workTimer = undefined;
      this.#work();
    });
  }

  #work(): void {
    if (this.#closed !== undefined) return;
    this.#hub.catchUp(eventsPerTurnMax);
    this.#store.collectGarbage(eventsPerTurnMax);
    this.#scheduleWork();
  }

  #countProgress(change: 1 | -1): void {
    this.#progressWatches += change;
    if (this.#progressWatches === 0) {
      this.#progressTimer?.();
      this.#progressTimer = undefined;
    } else if (this.#progressTimer === undefined) {
      this.#armProgress();
    }
  }

  #armProgress(): void {
    this.#progressTimer = this.#world.clock.after(progressIntervalMs, () => {
      this.#progressTimer = undefined;
      this.#hub.progress();
      if (this.#progressWatches > 0 && this.#progressTimer === undefined) this.#armProgress();
    });
  }
}

function isReadOnly(request: TxnRequest): boolean {
  return request.success.every(isReading) && request.failure.every(isReading);
}

function isReading(op: Op): boolean {
  return op.type === "range" || (op.type === "txn" && isReadOnly(op));
}

const revisionOf = (result: Exclude<ApplyResult, { type: "refused" }>): number =>
  result.type === "txn" ? result.response.revision : result.revision;
