/**
 * Records every version of every object in the history file. The recorder watches the store and writes changes in
 * batches. Store writes never wait for it, and its failures affect only history queries.
 *
 * ```
 * starting ─► following ──queue is full──► flushing ─► following
 *    ▲            │└──────watch position was compacted──► listing ─► following
 *    └──backoff───┘ file or store fails
 * ```
 */
import { type Cancel, errorMessage, type World } from "#lib/base/index.ts";
import { backoffMs } from "#lib/base/index.ts";
import {
  HistoryError,
  type TimestampedRevision,
  type History,
  type HistoryRangeRequest,
  type HistoryRangeResponse,
  type HistoryVersion,
  type VersionsRequest,
  type PointInTime,
  type Storage,
  type StorageError,
  type StorageEvent,
  type WatchHandle,
} from "#store/mvcc/index.ts";
import type { ArchivedChange } from "./archive/archive.ts";
import type { ArchiveClient } from "./archive-client.ts";
import { estimateTimeOfChange } from "./time-estimate.ts";

export interface HistoryRecorderOptions {
  readonly world: World;
  readonly storage: Storage;
  /**
   * Opens the file, and calls `onDamage` if it replaced a corrupt one. It is called again after a failure, with
   * `knownDamage` if that failure has proved the file corrupt.
   */
  readonly open: (onDamage: (why: string) => void, knownDamage: string | undefined) => Promise<ArchiveClient>;
  /** The store's revision once it had caught up after startup, before any new write. */
  readonly revisionAtStart: number;
  /**
   * Called if the history file has revisions after `revisionAtStart`, which proves that the store lost writes. The
   * callback must close the file and move it aside, because the store will reuse those revision numbers.
   */
  readonly onLostWrites: (archive: ArchiveClient, newest: TimestampedRevision) => Promise<void>;
  /** Maximum bytes of queued values. At the limit, the recorder cancels its watch until the queue is flushed. */
  readonly waitingBytesMax?: number;
}

const prefix = "/registry/";
const prefixEnd = "/registry0";
/** Leases are heartbeats, and kubun's Claim objects duplicate information from the objects that hold them. */
const notRecorded = ["/registry/coordination.k8s.io/leases/", "/registry/kubun.dev/claims/"];

/**
 * Changes are collected for this long, because each batch rewrites several pages however small it is. Queries do not
 * wait for the delay.
 */
const batchMs = 3_000;
/** A batch of this size is written early, so that handing it to the archive's thread stays quick. */
const batchBytes = 256 * 1024;
/**
 * Interval between writes of the latest seen revision while no recorded object changes. After a crash, the watch
 * resumes from that revision, so the interval must be well below the five minutes after which the store compacts it.
 */
const progressMs = 3 * 60_000;
const waitingBytesDefault = 32 * 1024 * 1024;
const backoff = { initialMs: 5_000, maxMs: 60_000 };
const closingMsMax = 2_000;
const maintainMs = 60_000;
const maintainStepMs = 50;
/** Versions expire together at this interval, because pruning rewrites pages too. */
const expiryIntervalMs = 15 * 60_000;
const listPageKeys = 500;
const lossReportedMs = 60 * 60_000;

export class HistoryRecorder implements History {
  readonly #options: HistoryRecorderOptions;
  readonly #world: World;
  #archive: ArchiveClient | undefined;
  #watch: WatchHandle | undefined;
  #changes: ArchivedChange[] = [];
  #moments: TimestampedRevision[] = [];
  #waitingBytes = 0;
  /** The watch has delivered everything up to this revision. */
  #newestSeen: TimestampedRevision = { revision: 0, timeMs: 0 };
  #newestWritten: TimestampedRevision = { revision: 0, timeMs: 0 };
  /** Changes up to this revision happened before the watch began, so their times are estimates. */
  #missedUpTo = 0;
  #flushing: Promise<void> | undefined;
  #timers = new Set<Cancel>();
  #scheduledFlush: { readonly delayMs: number; readonly cancel: Cancel } | undefined;
  #retries = 0;
  #isClosed = false;
  /** Whether the file has been checked against `revisionAtStart`. After that it may contain later revisions. */
  #knownDamage: string | undefined;
  #isCompared = false;
  #unavailableReason = "it has not been loaded yet";
  #loss: { readonly atMs: number; readonly why: string } | undefined;

  constructor(options: HistoryRecorderOptions) {
    this.#options = options;
    this.#world = options.world;
  }

  /**
   * Resolves once the recorder is watching the store, or after a failure, in which case it retries in the background.
   */
  async start(): Promise<void> {
    try {
      this.#archive = await this.#options.open((why) => this.#onDamage(why), this.#knownDamage);
      if (this.#isClosed) return await this.#archive.close();
      const newest = await this.#archive.newest();
      if (this.#isClosed) return;
      if (!this.#isCompared && newest && newest.revision > this.#options.revisionAtStart) {
        await this.#options.onLostWrites(this.#archive, newest);
        this.#archive = undefined;
        return await this.start();
      }
      this.#isCompared = true;
      this.#newestSeen = this.#newestWritten = newest ?? { revision: 0, timeMs: 0 };
      if (newest === undefined) await this.#list();
      else this.#follow();
      if (!this.#isClosed) this.#after(0, () => this.#maintain());
    } catch (error) {
      this.#fail(error);
    }
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#watch?.cancel();
    // A slow disk must not delay the shutdown. Changes that are not written now are read from the store at the next
    // start.
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancelLimit = this.#world.clock.after(closingMsMax, resolve);
    await Promise.race([this.#flush().catch(() => {}), promise]).finally(cancelLimit);
    this.#unavailableReason = "it is closed";
    this.#cancelFlush();
    for (const cancel of this.#timers) cancel();
    await this.#archive?.close();
  }

  /** Why changes are not being recorded. Undefined until a retry has failed too, and after the next successful write. */
  get failure(): string | undefined {
    return this.#retries > 1 ? this.#unavailableReason : undefined;
  }

  /** Why the file was replaced with an empty one, if that happened within the last hour. */
  get recentLoss(): string | undefined {
    const loss = this.#loss;
    return loss && this.#world.clock.monotonicMs() - loss.atMs < lossReportedMs ? loss.why : undefined;
  }

  // --- Reading

  keeps(key: string): boolean {
    return key.startsWith(prefix) && !notRecorded.some((each) => key.startsWith(each));
  }

  async resolve(at: PointInTime): Promise<TimestampedRevision> {
    const { storage } = this.#options;
    const nowMs = this.#world.clock.now();
    if ("timeMs" in at ? at.timeMs > nowMs : at.revision > storage.revision) {
      throw new HistoryError("Future", "timeMs" in at ? "that time is in the future" : "there is no such revision yet");
    }
    const found = await (await this.#current()).resolve(at);
    if (found.type === "moment") return found.moment;
    const { oldest } = found;
    if (found.type === "gap") {
      throw new HistoryError(
        "Gap",
        "this server was not running at that time, and the store had compacted those revisions before it restarted",
        oldest,
      );
    }
    throw new HistoryError("TooOld", "the history does not reach back that far", oldest);
  }

  async range(request: HistoryRangeRequest): Promise<HistoryRangeResponse> {
    // A client chooses the revision in its continue token, which may lie in a gap.
    if (request.revision) await this.resolve({ revision: request.revision });
    return (await this.#current()).range(request);
  }

  async versions(request: VersionsRequest): Promise<readonly HistoryVersion[]> {
    return (await this.#current()).versions(request);
  }

  /** Flushes every change that the store had applied at the time of the call, and returns the archive. */
  async #current(): Promise<ArchiveClient> {
    if (this.#watch !== undefined) await this.#flushOrFail();
    if (this.#archive === undefined || this.#watch === undefined) {
      throw new HistoryError("Unavailable", `this server's history cannot be read: ${this.#unavailableReason}`);
    }
    return this.#archive;
  }

  // --- Following

  #follow(): void {
    const { storage } = this.#options;
    this.#missedUpTo = storage.revision;
    this.#watch = storage.watch(
      { key: prefix, rangeEnd: prefixEnd, startRevision: this.#newestSeen.revision + 1, progressNotify: true },
      {
        onEvents: (events, upTo) => this.#onEvents(events, upTo),
        onProgress: (upTo) => this.#onEvents([], upTo),
        onClosed: (reason) => this.#onClosed(reason),
      },
    );
  }

  #onEvents(events: readonly StorageEvent[], upTo: number): void {
    const nowMs = Math.max(this.#world.clock.now(), this.#newestSeen.timeMs);
    for (const { type, kv } of events) {
      const value = type === "put" ? kv.value : undefined;
      const timeMs =
        kv.modRevision > this.#missedUpTo
          ? nowMs
          : estimateTimeOfChange(value, { fromMs: this.#newestSeen.timeMs, toMs: nowMs });
      // Leases are not recorded, but their times narrow the estimates for the changes that follow.
      this.#newestSeen = { revision: kv.modRevision, timeMs };
      if (!this.keeps(kv.key)) continue;
      this.#changes.push({ key: kv.key, revision: kv.modRevision, value });
      this.#waitingBytes += kv.value.length;
      this.#addMoment(this.#newestSeen);
    }
    if (upTo > this.#newestSeen.revision) {
      this.#newestSeen = { revision: upTo, timeMs: upTo > this.#missedUpTo ? nowMs : this.#newestSeen.timeMs };
    }
    if (this.#waitingBytes > (this.#options.waitingBytesMax ?? waitingBytesDefault)) return void this.#pauseWatch();
    if (this.#waitingBytes >= batchBytes) this.#scheduleFlush(0);
    else if (this.#changes.length > 0 || this.#retries > 0 || nowMs - this.#newestWritten.timeMs > progressMs)
      this.#scheduleFlush(batchMs);
  }

  #scheduleFlush(delayMs: number): void {
    if (this.#scheduledFlush && this.#scheduledFlush.delayMs <= delayMs) return;
    this.#cancelFlush();
    this.#scheduledFlush = { delayMs, cancel: this.#world.clock.after(delayMs, () => void this.#flushOrFail()) };
  }

  #cancelFlush(): void {
    this.#scheduledFlush?.cancel();
    this.#scheduledFlush = undefined;
  }

  #flushOrFail(): Promise<void> {
    return this.#flush().catch((error: unknown) => this.#fail(error));
  }

  #addMoment(moment: TimestampedRevision): void {
    if (this.#moments.at(-1)?.timeMs === moment.timeMs) this.#moments.pop();
    this.#moments.push(moment);
  }

  /** Writes every change that the watch had delivered at the time of the call. */
  async #flush(): Promise<void> {
    while (this.#flushing) await this.#flushing;
    this.#cancelFlush();
    const archive = this.#archive;
    if (!archive || this.#newestSeen.revision === this.#newestWritten.revision) return;
    const changes = this.#changes;
    const seen = this.#newestSeen;
    const moments = this.#moments.length > 0 ? this.#moments : [seen];
    this.#changes = [];
    this.#moments = [];
    this.#waitingBytes = 0;
    this.#flushing = archive.append(changes, moments).finally(() => (this.#flushing = undefined));
    await this.#flushing;
    if (archive !== this.#archive) return;
    this.#newestWritten = seen;
    this.#retries = 0;
  }

  /** Cancels the watch until the queue is written. The store keeps later changes until they are compacted. */
  async #pauseWatch(): Promise<void> {
    this.#watch?.cancel();
    this.#watch = undefined;
    this.#unavailableReason = "it has fallen behind";
    try {
      await this.#flush();
      if (!this.#isClosed && this.#archive !== undefined) this.#follow();
    } catch (error) {
      this.#fail(error);
    }
  }

  #onClosed(reason: StorageError | undefined): void {
    if (this.#isClosed) return;
    if (reason?.type !== "Compacted") return this.#fail(reason ?? new Error("the store ended the watch"));
    this.#watch = undefined;
    this.#unavailableReason = "it is catching up on missed changes";
    void this.#list().catch((error: unknown) => this.#fail(error));
  }

  /**
   * Relists all objects because the store has compacted changes that were not recorded yet. This leaves a gap in the
   * history.
   */
  async #list(): Promise<void> {
    const { storage } = this.#options;
    const archive = this.#archive!;
    await this.#flush();
    let key = prefix;
    let revision = 0;
    for (let more = true; more;) {
      const ask = { key, rangeEnd: prefixEnd, limit: listPageKeys, revision };
      const page = await storage.range(ask);
      revision ||= page.revision;
      await archive.addListed(page.kvs.filter((kv) => this.keeps(kv.key)));
      key = `${page.kvs.at(-1)?.key ?? key}\0`;
      ({ more } = page);
    }
    const moment = { revision, timeMs: Math.max(this.#world.clock.now(), this.#newestWritten.timeMs + 1) };
    await archive.endListing(moment);
    if (this.#isClosed) return;
    this.#newestSeen = this.#newestWritten = moment;
    this.#retries = 0;
    this.#follow();
  }

  // --- Maintenance and failures

  async #maintain(): Promise<void> {
    const archive = this.#archive;
    try {
      const nowMs = this.#world.clock.now();
      const isBusy = await archive?.maintain(nowMs - (nowMs % expiryIntervalMs));
      if (archive === this.#archive) this.#after(isBusy ? maintainStepMs : maintainMs, () => this.#maintain());
    } catch (error) {
      if (archive === this.#archive) this.#fail(error);
    }
  }

  #onDamage(why: string): void {
    this.#knownDamage = undefined;
    this.#world.log.warn("replaced a corrupt history file", { why });
    this.#loss = { atMs: this.#world.clock.monotonicMs(), why };
  }

  /** Drops the queue and reopens the file with backoff. Missed changes are then reread from the store. */
  #fail(error: unknown): void {
    if (this.#isClosed) return;
    const why = errorMessage(error);
    if (this.#unavailableReason !== why)
      this.#world.log.warn("failed to write the object history; retrying", { error });
    this.#unavailableReason = why;
    // SQLite notices most damage only when it reads that page, long after it has opened the file.
    if (/is malformed|is not a database/.test(why)) this.#knownDamage = why;
    this.#watch?.cancel();
    this.#watch = undefined;
    this.#changes = [];
    this.#moments = [];
    this.#waitingBytes = 0;
    this.#cancelFlush();
    for (const cancel of this.#timers) cancel();
    this.#timers.clear();
    const archive = this.#archive;
    this.#archive = undefined;
    void archive?.close().catch(() => {});
    this.#after(backoffMs(backoff, this.#retries++, this.#world.random), () => this.start());
  }

  #after(delayMs: number, run: () => Promise<void> | void): void {
    const cancel = this.#world.clock.after(delayMs, () => {
      this.#timers.delete(cancel);
      void run();
    });
    this.#timers.add(cancel);
  }
}
