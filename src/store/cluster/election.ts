/**
 * Elects the server that runs the leader tasks: scheduler, controllers and membership changes. The new leader writes
 * the leader key, and the revision of that write fences all its later writes (store/mvcc/leader-key.ts).
 *
 * - `RaftTermElection` is for the embedded store. Raft has already elected a leader, and its term orders the writes.
 * - `LeaseElection` is for an external etcd. The leader holds the key with a lease, and etcd deletes it on expiry.
 */
import type { Cancel, World } from "#lib/base/index.ts";
import { StorageError } from "#store/mvcc/index.ts";
import type { Compare, LeaderKey, Op, Storage, StorageErrorType, TxnRequest, TxnResponse } from "#store/mvcc/index.ts";

export interface LeaderCallbacks {
  /**
   * Called when this server becomes the leader. Another server may take over before `onStoppedLeading` is called, so
   * leader tasks must guard every write with `leaderKey`.
   */
  onStartedLeading(leaderKey: LeaderKey): void;
  onStoppedLeading(): void;
}

export interface Election {
  /** Resigns so that another server can take over immediately. Idempotent. */
  close(): Promise<void>;
}

export const leaderKeyName = "/kubun/leader";

const retryMs = 200;
/** The key's value starts with the term, zero-padded to this length. */
const termDigits = 16;
/** TTL of the leader key's lease. */
const leaseSeconds = 5;
const keepAliveMs = 1_000;
/**
 * The leader steps down one second before the lease can expire, because the last renewal's response may have taken that
 * long.
 */
const leaseTrustMs = (leaseSeconds - 1) * 1_000;

/** Store errors after which a retry may succeed. */
const transientErrors: ReadonlySet<StorageErrorType> = new Set([
  "NotLeader",
  "ProposalDropped",
  "OutcomeUnknown",
  "NoSpace",
]);

export class RaftTermElection implements Election {
  readonly #world: Pick<World, "clock" | "log">;
  #participant: { readonly storage: Storage; readonly callbacks: LeaderCallbacks; readonly name: string } | undefined;
  /** The term in which this member is the Raft leader, or undefined if it is not the leader. */
  #term: number | undefined;
  #isElected = false;
  #cancelRetry: Cancel | undefined;

  constructor(world: Pick<World, "clock" | "log">) {
    this.#world = world;
  }

  /**
   * Reports that this member is the Raft leader for `term`, or, with undefined, that it is not the leader. May be
   * called before `start`.
   */
  setTerm(term: number | undefined): void {
    if (term === this.#term) return;
    this.#stopLeading();
    this.#term = term;
    void this.#takeOver();
  }

  start(storage: Storage, name: string, callbacks: LeaderCallbacks): void {
    this.#participant = { storage, name, callbacks };
    void this.#takeOver();
  }

  close(): Promise<void> {
    this.#stopLeading();
    this.#participant = undefined;
    return Promise.resolve();
  }

  #stopLeading(): void {
    this.#cancelRetry?.();
    if (this.#isElected) this.#participant?.callbacks.onStoppedLeading();
    this.#isElected = false;
  }

  async #takeOver(): Promise<void> {
    const participant = this.#participant;
    const term = this.#term;
    if (participant === undefined || term === undefined) return;
    const isOver = (): boolean => this.#participant !== participant || this.#term !== term || this.#isElected;
    try {
      const modRevision = leaderKeyRevision(await participant.storage.txn(writeLeaderKey(term, participant.name)));
      // The revision is undefined if a leader from a later term has written the key. This member will soon learn that
      // from Raft.
      if (isOver() || modRevision === undefined) return;
      this.#isElected = true;
      participant.callbacks.onStartedLeading({ key: leaderKeyName, modRevision });
    } catch (error) {
      if (isOver()) return;
      if (!isTransient(error)) throw error;
      this.#world.log.debug("failed to write the leader key; retrying", { term, error });
      this.#cancelRetry = this.#world.clock.after(retryMs, () => void this.#takeOver());
    }
  }
}

/**
 * Writes the leader key if it is absent or from an earlier term. The store compares values bytewise, so the padded term
 * comes first. The last branch detects that an earlier attempt with an unknown outcome succeeded.
 */
function writeLeaderKey(term: number, name: string): TxnRequest {
  const value = new TextEncoder().encode(`${String(term).padStart(termDigits, "0")} ${name}`);
  const put: Op = { type: "put", key: leaderKeyName, value };
  const isAbsent: Compare = { key: leaderKeyName, target: "version", result: "=", value: 0 };
  const isOlder: Compare = { key: leaderKeyName, target: "value", result: "<", value: value.slice(0, termDigits) };
  const isOwn: Compare = { key: leaderKeyName, target: "value", result: "=", value };
  const find: Op = { type: "range", key: leaderKeyName, keysOnly: true };
  return oneOf([isAbsent, put], [isOlder, put], [isOwn, find]);
}

/** Builds a nested transaction that runs the first branch whose comparison holds. */
function oneOf([compare, op]: readonly [Compare, Op], ...others: readonly (readonly [Compare, Op])[]): TxnRequest {
  const [next, ...rest] = others;
  const failure: readonly Op[] = next === undefined ? [] : [{ type: "txn", ...oneOf(next, ...rest) }];
  return { compare: [compare], success: [op], failure };
}

function leaderKeyRevision(response: TxnResponse): number | undefined {
  const [only] = response.responses;
  switch (only?.type) {
    case "txn":
      return leaderKeyRevision(only);
    case "range":
      return only.kvs[0]?.modRevision;
    case "put":
      return response.revision;
    default:
      return undefined;
  }
}

export interface LeaseElectionOptions {
  readonly world: Pick<World, "clock" | "log">;
  readonly storage: Storage;
  /** Server name, stored in the key so that operators can see who the leader is. */
  readonly name: string;
  readonly callbacks: LeaderCallbacks;
}

export class LeaseElection implements Election {
  readonly #options: LeaseElectionOptions;
  #lease: number | undefined;
  #isElected = false;
  #isClosed = false;
  #cancelTimer: Cancel | undefined;
  #cancelEnd: Cancel | undefined;
  #stopWatching: (() => void) | undefined;

  constructor(options: LeaseElectionOptions) {
    this.#options = options;
    void this.#renewOrCampaign();
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancelTimer?.();
    this.#stopWatching?.();
    this.#stopLeading();
    const lease = this.#lease;
    if (lease === undefined) return;
    await this.#options.storage.leaseRevoke(lease).catch((error: unknown) => {
      this.#options.world.log.debug("failed to revoke the leader lease; leaving it to expire", { error });
    });
  }

  /** Renews the lease or campaigns for leadership, and repeats after `keepAliveMs`. */
  async #renewOrCampaign(): Promise<void> {
    const { clock, log } = this.#options.world;
    try {
      if (this.#isElected) await this.#renew();
      else await this.#campaign();
    } catch (error) {
      if (!this.#isClosed) log.debug("failed to acquire or renew leadership; retrying", { error });
      if (error instanceof StorageError && error.type === "LeaseNotFound") this.#stopLeading();
    }
    if (this.#isClosed) return;
    this.#cancelTimer?.();
    this.#cancelTimer = clock.after(keepAliveMs, () => void this.#renewOrCampaign());
  }

  async #renew(): Promise<void> {
    const { storage, world } = this.#options;
    const askedMs = world.clock.monotonicMs();
    await storage.leaseKeepAlive(this.#lease!);
    if (this.#isElected) this.#trustLeaseFrom(askedMs);
  }

  /** Schedules this server to step down before the lease, requested at `askedMs`, can expire. */
  #trustLeaseFrom(askedMs: number): void {
    const { clock } = this.#options.world;
    this.#cancelEnd?.();
    this.#cancelEnd = clock.after(askedMs + leaseTrustMs - clock.monotonicMs(), () => this.#stopLeading());
  }

  async #campaign(): Promise<void> {
    const { storage, world, name, callbacks } = this.#options;
    const { kvs } = await storage.range({ key: leaderKeyName, keysOnly: true });
    if (kvs.length > 0) {
      this.#watchForDeletion();
      return;
    }
    const askedMs = world.clock.monotonicMs();
    this.#lease = (await storage.leaseGrant({ ttlSeconds: leaseSeconds })).id;
    const { succeeded, revision } = await storage.txn({
      compare: [{ key: leaderKeyName, target: "version", result: "=", value: 0 }],
      success: [{ type: "put", key: leaderKeyName, value: new TextEncoder().encode(name), lease: this.#lease }],
      failure: [],
    });
    if (!succeeded) {
      await storage.leaseRevoke(this.#lease);
      return;
    }
    if (this.#isClosed) return;
    this.#isElected = true;
    this.#trustLeaseFrom(askedMs);
    callbacks.onStartedLeading({ key: leaderKeyName, modRevision: revision });
  }

  #watchForDeletion(): void {
    if (this.#stopWatching !== undefined) return;
    const again = (): void => {
      this.#stopWatching?.();
      this.#stopWatching = undefined;
      if (this.#isClosed || this.#isElected) return;
      this.#cancelTimer?.();
      this.#cancelTimer = this.#options.world.clock.after(0, () => void this.#renewOrCampaign());
    };
    const sink = { onEvents: again, onClosed: () => (this.#stopWatching = undefined) };
    const handle = this.#options.storage.watch({ key: leaderKeyName, noPut: true }, sink);
    this.#stopWatching = () => handle.cancel();
  }

  #stopLeading(): void {
    this.#cancelEnd?.();
    if (!this.#isElected) return;
    this.#isElected = false;
    this.#options.callbacks.onStoppedLeading();
  }
}

function isTransient(error: unknown): boolean {
  return error instanceof StorageError && transientErrors.has(error.type);
}
