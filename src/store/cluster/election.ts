/**
 * Elects the server that runs the leader tasks: scheduler, controllers, membership changes. The new leader writes the
 * leader key; the revision of that write guards all its later writes (store/mvcc/leader-key.ts).
 *
 *   TermElection    for servers with their own Raft: Raft has elected a leader already, and its term orders the writes
 *   LeaseElection   for an external etcd: the leader holds the key with a lease, and etcd deletes the key when the lease ends
 */
import type { Cancel, World } from "#lib/base/index.ts";
import { StorageError } from "#store/mvcc/index.ts";
import type { Compare, LeaderKey, Op, Storage, StorageErrorType, TxnRequest, TxnResponse } from "#store/mvcc/index.ts";

export interface LeaderCallbacks {
  /**
   * This server leads until `onStoppedLeading`, as far as it knows: another server may have taken over already. So all
   * writes of the leader tasks must be guarded by `leaderKey`.
   */
  onStartedLeading(leaderKey: LeaderKey): void;
  onStoppedLeading(): void;
}

export interface Election {
  /** Gives the leadership up, so that another server can take over at once. The call is idempotent. */
  close(): Promise<void>;
}

export const leaderKeyName = "/kubun/leader";

const retryMs = 200;
/** The term begins the value of the key, padded to this length. */
const termDigits = 16;
/** Without a renewal, etcd deletes the key after this time. */
const leaseSeconds = 5;
const keepAliveMs = 1_000;
/** The leader stops a second before the lease can end: the answer to its last renewal may have taken that long. */
const leaseTrustMs = (leaseSeconds - 1) * 1_000;

/** `transientErrors` holds the errors of the store after which the same request may succeed. */
const transientErrors: ReadonlySet<StorageErrorType> = new Set([
  "NotLeader",
  "ProposalDropped",
  "OutcomeUnknown",
  "NoSpace",
]);

export class TermElection implements Election {
  readonly #world: Pick<World, "clock" | "log">;
  #participant: { readonly storage: Storage; readonly callbacks: LeaderCallbacks; readonly name: string } | undefined;
  /** `#term` is the term in which this member is the Raft leader. It is undefined while the member does not lead. */
  #term: number | undefined;
  #isElected = false;
  #cancelRetry: Cancel | undefined;

  constructor(world: Pick<World, "clock" | "log">) {
    this.#world = world;
  }

  /**
   * Says that this member is the Raft leader of `term`, or with undefined that it does not lead. The call may come
   * before `start`.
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
      // The revision is undefined if a leader of a later term has written the key. Raft will soon tell this member.
      if (isOver() || modRevision === undefined) return;
      this.#isElected = true;
      participant.callbacks.onStartedLeading({ key: leaderKeyName, modRevision });
    } catch (error) {
      if (isOver()) return;
      if (!isTransient(error)) throw error;
      this.#world.log.debug("the leader key could not be written yet", { term, error });
      this.#cancelRetry = this.#world.clock.after(retryMs, () => void this.#takeOver());
    }
  }
}

/**
 * Writes the leader key if it is absent or of an earlier term. The store compares values as bytes, so the padded term
 * stands at the beginning. If an earlier attempt with an unknown outcome has succeeded, the last branch finds its key.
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

/** Takes the first branch whose comparison holds. */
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
  /** The name of this server becomes the value of the key, so that people can see who leads. */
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
      this.#options.world.log.debug("the lease was not revoked; it ends by itself", { error });
    });
  }

  /** Renews the lease or tries to be elected, and does so again after `keepAliveMs`. */
  async #renewOrCampaign(): Promise<void> {
    const { clock, log } = this.#options.world;
    try {
      if (this.#isElected) await this.#renew();
      else await this.#campaign();
    } catch (error) {
      if (!this.#isClosed) log.debug("the election goes on", { error });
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

  /**
   * The lease lives for `leaseSeconds` after it was requested at `askedMs`. Without a renewal this server stops leading
   * before.
   */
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
