/**
 * State machine for one Watch call, which multiplexes many watches. Its inputs are client requests, storage events and
 * backpressure.
 *
 * ```
 * feed:    behind ──caught up──► synced ──┐        any ──last watch canceled, compaction──► gone
 *            ▲  └───────┬─────────────────┤
 *            │          │ stream pauses   │
 *            └─resumes─ paused ◄──────────┘
 * ```
 *
 * Watches with the same request and start revision share a feed, which is one watch on the storage. Their responses
 * differ only in the watch ID.
 *
 * A slow client blocks no other client and uses little memory: when too many bytes are queued for it, its feeds cancel
 * their storage watches and remember their position (`next`). Once the queue drains, they resume, or are canceled if
 * that position was compacted.
 *
 * Invariants: a watch receives every revision from its start exactly once, complete and in order. `created` precedes
 * its events. A progress notification follows all events up to its revision, for all watches on the stream.
 */
import type { StorageError, StorageEvent, Storage, WatchHandle } from "#store/mvcc/index.ts";
import { etcdError } from "../errors.ts";
import type { EventEncoder } from "./event-encoder.ts";
import { watchFilters, WatchResponseOwn } from "../messages.ts";
import type { ResponseHeader, SentWatchResponse, WatchCreateRequest, WireWatchRequest } from "../messages.ts";

export interface WatchStreamOptions {
  readonly storage: Pick<Storage, "revision" | "watch">;
  readonly header: (revision: number) => ResponseHeader;
  /** All streams of a server share one encoder. */
  readonly encoder: EventEncoder;
  readonly send: (response: SentWatchResponse) => void;
  /** Sends a response in two parts. The second part is shared with other watches. */
  readonly sendEncoded: (own: Uint8Array, shared: Uint8Array) => void;
  /** Returns the number of bytes that the client has not accepted yet. */
  readonly queuedBytes: () => number;
  /** Ends the whole stream. */
  readonly fail: (reason: StorageError | undefined) => void;
  /** Runs the callback after the current event loop turn. */
  readonly defer: (callback: () => void) => void;
}

/** Watch ID for responses that belong to no watch. */
const noWatch = -1;
/** Feeds pause when more bytes than this are queued for the client. */
export const watchHighWaterMarkBytes = 2 * 1024 * 1024;
/** Maximum watches per stream. */
export const watchesMax = 100_000;

interface Feed {
  /** The serialized request, without the start revision. */
  readonly selection: string;
  readonly request: WatchCreateRequest;
  /** The per-watch part of each response, by watch ID. */
  readonly watches: Map<number, Uint8Array>;
  /** First revision not yet delivered. */
  next: number;
  /** Undefined while the stream is paused. */
  handle: WatchHandle | undefined;
  /** Whether the feed has caught up with the storage. */
  isSynced: boolean;
}

export class WatchStream {
  readonly #options: WatchStreamOptions;
  readonly #watches = new Map<number, Feed>();
  readonly #feeds = new Set<Feed>();
  /** The newest feed for each selection, which a new watch can join. */
  readonly #newest = new Map<string, Feed>();
  #nextId = 0;
  #isPaused = false;
  #isPausing = false;
  #wantsProgress = false;
  #isClosed = false;

  constructor(options: WatchStreamOptions) {
    this.#options = options;
  }

  receive(request: WireWatchRequest): void {
    if (request.create !== undefined) this.#create(request.create);
    else if (request.cancel !== undefined) this.#cancel(request.cancel.watchId);
    else if (request.progress !== undefined) {
      this.#wantsProgress = true;
      this.#answerProgress();
    }
  }

  /** Called when the client has read everything queued. Resumes paused feeds. */
  drained(): void {
    if (!this.#isPaused || this.#isClosed) return;
    this.#isPaused = false;
    this.#merge();
    for (const feed of this.#feeds) this.#start(feed);
    this.#answerProgress();
  }

  close(): void {
    this.#isClosed = true;
    for (const feed of this.#feeds) feed.handle?.cancel();
    this.#feeds.clear();
    this.#newest.clear();
    this.#watches.clear();
  }

  #create(request: WatchCreateRequest): void {
    const { revision } = this.#options.storage;
    const refusal = this.#refusal(request);
    if (refusal !== undefined) {
      this.#send({ watchId: noWatch, created: true, canceled: true, cancelReason: refusal }, revision);
      return;
    }
    const id = request.watchId || this.#freeId();
    this.#send({ watchId: id, created: true }, revision);
    const next = request.startRevision > 0 ? request.startRevision : revision + 1;
    const selection = selectionOf(request);
    const newest = this.#newest.get(selection);
    if (newest?.handle !== undefined && newest.isSynced && newest.next <= next && next === revision + 1) {
      return this.#join(id, newest);
    }
    const feed: Feed = { selection, request, watches: new Map(), next, handle: undefined, isSynced: false };
    this.#feeds.add(feed);
    this.#newest.set(selection, feed);
    this.#join(id, feed);
    if (!this.#isPaused) this.#start(feed);
  }

  #join(id: number, feed: Feed): void {
    feed.watches.set(id, WatchResponseOwn.encode({ watchId: id }));
    this.#watches.set(id, feed);
  }

  #refusal({ watchId, key, rangeEnd }: WatchCreateRequest): string | undefined {
    if (watchId !== 0 && this.#watches.has(watchId)) return "mvcc: duplicate watch ID provided on the WatchStream";
    if (rangeEnd !== "" && rangeEnd !== "\0" && key >= rangeEnd) return "mvcc: watcher range is empty";
    if (this.#watches.size >= watchesMax) return `more than ${watchesMax} watches on one stream`;
    return undefined;
  }

  #freeId(): number {
    while (this.#watches.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #cancel(id: number): void {
    const feed = this.#watches.get(id);
    if (feed === undefined) return;
    this.#watches.delete(id);
    feed.watches.delete(id);
    if (feed.watches.size === 0) this.#remove(feed);
    this.#send({ watchId: id, canceled: true }, this.#options.storage.revision);
    this.#answerProgress();
  }

  #remove(feed: Feed): void {
    feed.handle?.cancel();
    feed.handle = undefined;
    this.#feeds.delete(feed);
    if (this.#newest.get(feed.selection) === feed) this.#newest.delete(feed.selection);
  }

  /** Merges feeds with the same selection and position. */
  #merge(): void {
    const feedsByPosition = new Map<string, Feed>();
    for (const feed of this.#feeds) {
      const position = `${feed.next} ${feed.selection}`;
      const other = feedsByPosition.get(position);
      if (other === undefined) {
        feedsByPosition.set(position, feed);
        continue;
      }
      for (const id of feed.watches.keys()) this.#join(id, other);
      this.#remove(feed);
      this.#newest.set(other.selection, other);
    }
  }

  #start(feed: Feed): void {
    const { request } = feed;
    feed.isSynced = feed.next > this.#options.storage.revision;
    const filters = new Set(request.filters.map((filter) => watchFilters[filter]));
    feed.handle = this.#options.storage.watch(
      {
        key: request.key || "\0",
        ...(request.rangeEnd === "" ? {} : { rangeEnd: request.rangeEnd }),
        startRevision: feed.next,
        prevKv: request.prevKv,
        noPut: filters.has("noPut"),
        noDelete: filters.has("noDelete"),
        // A lagging feed needs a progress event to learn that it has caught up, even if its keys have not changed.
        progressNotify: request.progressNotify || !feed.isSynced,
      },
      {
        onEvents: (events, revision) => this.#onEvents(feed, events, revision),
        onProgress: (revision) => this.#onProgress(feed, revision),
        onClosed: (reason) => this.#onClosed(feed, reason),
      },
    );
  }

  #onEvents(feed: Feed, events: readonly StorageEvent[], revision: number): void {
    const { encoder, sendEncoded } = this.#options;
    const { fragment } = feed.request;
    for (let from = 0; from < events.length;) {
      const { bytes, end, isWhole } = encoder.answer(events, { from, revision, fragment });
      for (const own of feed.watches.values()) sendEncoded(own, bytes);
      from = end;
      if (from === events.length || !isWhole) continue;
      feed.next = events[from]!.kv.modRevision;
      if (this.#isTooSlow()) return this.#stopFeed(feed);
    }
    feed.next = revision + 1;
    if (revision >= this.#options.storage.revision) this.#onSynced(feed);
    if (this.#isTooSlow()) this.#pauseSoon();
  }

  #onProgress(feed: Feed, revision: number): void {
    feed.next = Math.max(feed.next, revision + 1);
    this.#onSynced(feed);
    if (feed.request.progressNotify) for (const watchId of feed.watches.keys()) this.#send({ watchId }, revision);
  }

  #onSynced(feed: Feed): void {
    if (feed.isSynced) return;
    feed.isSynced = true;
    // The call is deferred: the storage may still be delivering this revision to other watches.
    if (this.#wantsProgress) this.#options.defer(() => this.#answerProgress());
  }

  #onClosed(feed: Feed, reason: StorageError | undefined): void {
    feed.handle = undefined;
    if (reason?.type !== "Compacted") return this.#options.fail(reason);
    this.#remove(feed);
    const { compactRevision } = reason;
    const cancelReason = etcdError("compacted").message;
    for (const watchId of feed.watches.keys()) {
      this.#watches.delete(watchId);
      this.#send({ watchId, canceled: true, compactRevision, cancelReason }, this.#options.storage.revision);
    }
  }

  // --- Slow clients

  #isTooSlow(): boolean {
    return this.#options.queuedBytes() > watchHighWaterMarkBytes;
  }

  /** Stops a feed in the middle of a batch. The rest is read again later. */
  #stopFeed(feed: Feed): void {
    feed.handle?.cancel();
    feed.handle = undefined;
    feed.isSynced = false;
    this.#pauseSoon();
  }

  /**
   * The pause is deferred until the storage has delivered a revision to all feeds, so that all synced feeds have the
   * same position.
   */
  #pauseSoon(): void {
    if (this.#isPausing || this.#isPaused) return;
    this.#isPausing = true;
    this.#options.defer(() => {
      this.#isPausing = false;
      if (!this.#isClosed) this.#pause();
    });
  }

  #pause(): void {
    this.#isPaused = true;
    const { revision } = this.#options.storage;
    for (const feed of this.#feeds) {
      feed.handle?.cancel();
      feed.handle = undefined;
      if (feed.isSynced) feed.next = Math.max(feed.next, revision + 1);
    }
    if (this.#options.queuedBytes() === 0) this.drained();
  }

  #answerProgress(): void {
    if (!this.#wantsProgress || this.#isPaused || this.#isPausing || this.#isClosed) return;
    for (const feed of this.#feeds) if (!feed.isSynced) return;
    this.#wantsProgress = false;
    this.#send({ watchId: noWatch }, this.#options.storage.revision);
  }

  #send(response: SentWatchResponse, revision: number): void {
    if (!this.#isClosed) this.#options.send({ header: this.#options.header(revision), ...response });
  }
}

function selectionOf({ key, rangeEnd, progressNotify, filters, prevKv, fragment }: WatchCreateRequest): string {
  return JSON.stringify([key, rangeEnd, progressNotify, filters, prevKv, fragment]);
}
