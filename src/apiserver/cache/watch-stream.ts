/**
 * One watch, which turns cache events into the response stream.
 *
 *     start ──initial events sent──► following ──end()──► ending ──► closed
 *                                        └──reader too slow──► closed
 *
 * The stream is pull-based: initial events are encoded only when the reader is ready, so an idle watch holds only its
 * list of events.
 */
import { concatBytes } from "#lib/base/index.ts";
import type { KubeObject, InProcessWatchEvent, WatchEventType } from "#api/index.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { CacheEntry, type CacheEvent, type EncodedWatchEvent, type EventEncoder } from "./entry.ts";
import type { ResourceCache } from "./resource-cache.ts";
import type { CacheWatcher } from "./watcher-index.ts";
import type { WatchTrigger } from "./field-index.ts";
import type { YieldIfDue } from "../event-loop.ts";
import type { WatchBacklog } from "./watch-backlog.ts";
import type { SelectionPredicate } from "./selection.ts";

export interface WatchEncoders {
  /** Encodes the stream's first object, which for a Table includes the column definitions. */
  readonly first: EventEncoder;
  readonly rest: EventEncoder;
  bookmark(object: KubeObject): EncodedWatchEvent;
  /** Encodes the last event of a stream that ends with an error. */
  error(status: Status): EncodedWatchEvent;
}

/** The start of a watch: existing objects, sent as ADDED, or the events that the client missed. */
export type WatchInitialEvents = readonly CacheEntry[] | readonly CacheEvent[];

export interface WatchStreamOptions {
  readonly cache: Pick<ResourceCache, "add" | "remove">;
  readonly selection: SelectionPredicate;
  readonly encoders: WatchEncoders;
  /** Whether a bookmark marks the end of the initial events. */
  readonly marksInitialEnd: boolean;
  readonly wantsBookmarks: boolean;
  /** The cache's revision when the watch starts. */
  readonly revision: number;
  /**
   * The client has seen all changes up to this revision. It is ahead of `revision` if this server lags behind another.
   */
  readonly knownRevision: number;
  readonly bufferBytesMax: number;
  readonly backlog: WatchBacklog;
  /** Called while the initial events are encoded. */
  readonly pause: YieldIfDue;
  /** Called before large later events are sent. */
  readonly pauseDelivery: YieldIfDue;
  /** Runs its argument after the current work, which determines when the reader is notified of new events. */
  readonly schedule: (wake: () => void) => void;
  readonly onClose: (why: "client" | "slow" | "ended") => void;
}

/** Bytes, or events for an in-process watcher. A stream never mixes the two. */
export type WatchChunk = Uint8Array | readonly InProcessWatchEvent[];

/** Approximate bytes per pull. A watch that has more than this buffered is lagging. */
const chunkBytes = 256 * 1024;
const bytesPerStartByte = 2;
/**
 * Deliveries smaller than this do not yield to the event loop, because even thousands of them take only milliseconds.
 */
const largeDeliveryBytes = 16 * 1024;
const nothing: WatchInitialEvents = [];

/** Is its own underlying source, which saves each watch three closures. */
export class WatchStream implements CacheWatcher, Bun.UnderlyingSource<WatchChunk> {
  readonly trigger: WatchTrigger | undefined;
  readonly stream: ReadableStream<WatchChunk>;
  readonly #options: WatchStreamOptions;
  /** Cleared once sent, so that a long-lived watch does not retain old object versions. */
  #initial: WatchInitialEvents;
  #initialIndex = 0;
  #isFirst = true;
  #isCancelled = false;
  /** Events after the initial ones, up to `bufferBytesMax`. */
  #buffer: EncodedWatchEvent[] = [];
  #bufferedBytes = 0;
  #state: "open" | "ending" | "closed" = "open";
  #controller: ReadableStreamDefaultController<WatchChunk> | undefined;
  /** A reader that has asked for a chunk is `waiting` for events, or `scheduled` to get them. */
  #reader: "served" | "waiting" | "scheduled" = "served";

  constructor(options: WatchStreamOptions, start: WatchInitialEvents) {
    this.#options = options;
    this.#initial = start.length > 0 ? start : nothing;
    this.trigger = options.selection.trigger;
    if (options.marksInitialEnd) this.#bookmark(options.revision, true);
    options.cache.add(this);
    this.stream = new ReadableStream<WatchChunk>(this, { highWaterMark: 1 });
  }

  start(controller: ReadableStreamDefaultController<WatchChunk>): void {
    this.#controller = controller;
  }

  pull(): void {
    if (this.#reader === "served") this.#serveReader();
  }

  cancel(): void {
    this.#isCancelled = true;
    this.#close("client");
  }

  deliver(event: CacheEvent): void {
    if (this.#state !== "open" || event.entry.revision <= this.#options.knownRevision) return;
    const seen = this.#classify(event);
    if (seen === undefined) return;
    const encoder = this.#initial.length > 0 ? this.#options.encoders.rest : this.#encoder();
    this.#push(event.encoded(encoder, seen.type, seen.entry));
  }

  bookmark(revision: number): void {
    const { wantsBookmarks, knownRevision } = this.#options;
    if (this.#state === "open" && wantsBookmarks && revision >= knownRevision) this.#bookmark(revision, false);
  }

  /** Ends the stream after all buffered events were sent. */
  end(): void {
    if (this.#state !== "open") return;
    this.#state = "ending";
    this.#options.cache.remove(this);
    this.#notify();
  }

  /** Ends the stream immediately because the client disconnected. */
  abandon(): void {
    this.#close("client");
  }

  /** Ends the stream immediately because its reader is too far behind. */
  shed(): void {
    this.#close("slow");
  }

  /** Returns the event for this watcher. An object that starts or stops matching the selector is ADDED or DELETED. */
  #classify(event: CacheEvent): { readonly type: WatchEventType; readonly entry: CacheEntry } | undefined {
    const { selection } = this.#options;
    const { entry, previous } = event;
    if (!selection.isFiltered) return selection.matches(entry) ? { type: event.type, entry } : undefined;
    const was = previous !== undefined && selection.matches(previous);
    const is = event.type !== "DELETED" && selection.matches(entry);
    if (is) return { type: was ? "MODIFIED" : "ADDED", entry };
    return was ? { type: "DELETED", entry: previous.at(entry.revision) } : undefined;
  }

  #encoder(): EventEncoder {
    const { encoders } = this.#options;
    if (!this.#isFirst) return encoders.rest;
    this.#isFirst = false;
    return encoders.first;
  }

  #bookmark(revision: number, isInitialEnd: boolean): void {
    const { selection, encoders } = this.#options;
    const { group, version, kind } = selection.definition;
    const object: KubeObject = {
      kind,
      apiVersion: group === "" ? version : `${group}/${version}`,
      metadata: { resourceVersion: String(revision) },
    };
    if (isInitialEnd) object.metadata.annotations = { "k8s.io/initial-events-end": "true" };
    this.#push(encoders.bookmark(object));
  }

  #push(event: EncodedWatchEvent): void {
    this.#buffer.push(event);
    this.#bufferedBytes += sizeOf(event);
    if (this.#bufferedBytes > this.#options.bufferBytesMax) return this.#close("slow");
    if (this.#bufferedBytes > chunkBytes && event instanceof Uint8Array) this.#options.backlog.add(this, event);
    this.#notify();
  }

  /** Wakes the reader after the current event loop turn, so that all events from one turn are sent together. */
  #notify(): void {
    if (this.#reader !== "waiting") return;
    this.#reader = "scheduled";
    this.#options.schedule(() => this.#serveReader());
  }

  /** Uses no pending promise to wait for events, because that would be a fifth of an idle watch's memory. */
  #serveReader(): void {
    if (this.#state === "closed") return;
    const pausing = this.#pauseBeforeChunk();
    if (pausing !== undefined) {
      this.#reader = "scheduled";
      return void pausing.then(() => this.#serveReader());
    }
    try {
      const initial = this.#initialChunk();
      // The selector matched none of these events. The remaining ones must still precede the buffered ones.
      if (initial === undefined && this.#initial.length > 0) return this.#serveReader();
      const chunk = initial ?? this.#bufferChunk();
      this.#reader = chunk === undefined ? "waiting" : "served";
      if (chunk !== undefined) this.#controller!.enqueue(chunk);
      else if (this.#state === "ending") this.#close("ended");
    } catch (error) {
      this.#isCancelled = true;
      this.#controller!.error(error);
      this.#close("ended");
    }
  }

  #pauseBeforeChunk(): Promise<void> | undefined {
    const { pause, pauseDelivery } = this.#options;
    if (this.#initial.length > 0) return pause(chunkBytes);
    const isLarge = this.#bufferedBytes >= largeDeliveryBytes;
    return isLarge ? pauseDelivery(Math.min(this.#bufferedBytes, chunkBytes)) : undefined;
  }

  #initialChunk(): WatchChunk | undefined {
    const events: EncodedWatchEvent[] = [];
    let length = 0;
    while (this.#initialIndex < this.#initial.length && length < chunkBytes) {
      const item = this.#initial[this.#initialIndex++]!;
      // Count the stored object's size toward the chunk limit too. A table row is short, but producing it costs as much
      // as encoding the whole object.
      length += (item instanceof CacheEntry ? item : item.entry).value.length / bytesPerStartByte;
      const event = this.#initialEvent(item);
      if (event === undefined) continue;
      events.push(event);
      length += sizeOf(event);
    }
    if (this.#initialIndex === this.#initial.length) this.#initial = nothing;
    return events.length === 0 ? undefined : joined(events);
  }

  #initialEvent(item: CacheEntry | CacheEvent): EncodedWatchEvent | undefined {
    if (item instanceof CacheEntry) return this.#encoder().encode("ADDED", item);
    const seen = this.#classify(item);
    return seen && this.#encoder().encode(seen.type, seen.entry);
  }

  #bufferChunk(): WatchChunk | undefined {
    if (this.#buffer.length === 0) return undefined;
    let count = 0;
    let length = 0;
    while (count < this.#buffer.length && length < chunkBytes) length += sizeOf(this.#buffer[count++]!);
    this.#bufferedBytes -= length;
    if (this.#bufferedBytes === 0) this.#options.backlog.delete(this);
    return joined(this.#buffer.splice(0, count));
  }

  #close(why: "client" | "slow" | "ended"): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#buffer = [];
    this.#initial = nothing;
    this.#options.backlog.delete(this);
    this.#options.cache.remove(this);
    // Close cleanly even for a slow reader. The client resumes from the last resourceVersion that it read.
    if (!this.#isCancelled) this.#controller?.close();
    this.#options.onClose(why);
  }
}

/** Estimated memory per buffered event for an in-process watcher. The object itself is shared. */
const localEventBytes = 128;

const sizeOf = (event: EncodedWatchEvent): number => (event instanceof Uint8Array ? event.length : localEventBytes);

/** All events of one stream are of the same type. */
function joined(events: readonly EncodedWatchEvent[]): WatchChunk {
  if (!(events[0] instanceof Uint8Array)) return events as readonly InProcessWatchEvent[];
  return events.length === 1 ? events[0] : concatBytes(events as readonly Uint8Array[]);
}
