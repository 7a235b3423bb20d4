/**
 * One watch: turns events of the cache into the stream of the response.
 *
 *     start ──initial events sent──► following ──end()──► ending ──► closed
 *                                        └──reader too slow──► closed
 *
 * The reader pulls: events are encoded when it has room, so an idle watch costs its list of events only.
 */
import { concatBytes } from "#lib/base/index.ts";
import type { KubeObject, LocalEvent, WatchEventType } from "#api/index.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { CacheEntry, type CacheEvent, type Encoded, type EventEncoder } from "./entry.ts";
import type { CacheWatcher, ResourceCache } from "./resource-cache.ts";
import type { Trigger } from "./field-index.ts";
import type { Pause } from "../event-loop.ts";
import type { WatchBacklog } from "./watch-backlog.ts";
import type { Selection } from "./selection.ts";

export interface WatchEncoders {
  /** This encoder writes the first object of the stream, where a Table has its column definitions. */
  readonly first: EventEncoder;
  readonly rest: EventEncoder;
  bookmark(object: KubeObject): Encoded;
  /** Encodes the last event of a stream that ends with an error. */
  error(status: Status): Encoded;
}

/**
 * A WatchStart is the beginning of a watch: present objects, sent as ADDED, or the events that the client has missed.
 */
export type WatchStart = readonly CacheEntry[] | readonly CacheEvent[];

export interface WatchStreamOptions {
  readonly cache: Pick<ResourceCache, "add" | "remove">;
  readonly selection: Selection;
  readonly encoders: WatchEncoders;
  /** `marksInitialEnd` says whether a bookmark marks the end of the initial events. */
  readonly marksInitialEnd: boolean;
  readonly wantsBookmarks: boolean;
  /** `revision` is that of the cache when the watch begins. */
  readonly revision: number;
  /** The client knows all changes up to this revision. It is ahead of `revision` if this server lags behind another one. */
  readonly knownRevision: number;
  readonly bufferBytesMax: number;
  readonly backlog: WatchBacklog;
  /** `pause` is called while the initial events are encoded. */
  readonly pause: Pause;
  /** `pauseDelivery` is called before large later events are sent. */
  readonly pauseDelivery: Pause;
  /** `schedule` calls its argument after the present work. It decides when the reader learns of new events. */
  readonly schedule: (wake: () => void) => void;
  readonly onClose: (why: "client" | "slow" | "ended") => void;
}

/** A WatchChunk holds bytes, or events for a watcher in this process. A stream has only one of the two. */
export type WatchChunk = Uint8Array | readonly LocalEvent[];

/** One pull takes about this many bytes. A watch with more in its buffer lags. */
const chunkBytes = 256 * 1024;
const bytesPerStartByte = 2;
/** Smaller ones do not wait for others: thousands of them take some milliseconds. */
const largeDeliveryBytes = 16 * 1024;

export class WatchStream implements CacheWatcher {
  readonly trigger: Trigger | undefined;
  readonly stream: ReadableStream<WatchChunk>;
  readonly #options: WatchStreamOptions;
  /** The start is emptied after it was sent. A long watch would otherwise keep old versions of objects in memory. */
  #start: WatchStart;
  #startIndex = 0;
  #isFirst = true;
  #isCancelled = false;
  /** `#buffer` holds the events after the initial ones. `bufferBytesMax` bounds it. */
  #buffer: Encoded[] = [];
  #bufferedBytes = 0;
  #state: "open" | "ending" | "closed" = "open";
  #controller: ReadableStreamDefaultController<WatchChunk> | undefined;
  #wake: (() => void) | undefined;

  constructor(options: WatchStreamOptions, start: WatchStart) {
    this.#options = options;
    this.#start = start;
    this.trigger = options.selection.trigger;
    if (options.marksInitialEnd) this.#bookmark(options.revision, true);
    options.cache.add(this);
    this.stream = new ReadableStream<WatchChunk>(
      {
        start: (controller) => {
          this.#controller = controller;
        },
        pull: () => this.#pull(),
        cancel: () => {
          this.#isCancelled = true;
          this.#close("client");
        },
      },
      { highWaterMark: 1 },
    );
  }

  deliver(event: CacheEvent): void {
    if (this.#state !== "open" || event.entry.revision <= this.#options.knownRevision) return;
    const seen = this.#classify(event);
    if (seen === undefined) return;
    const encoder = this.#start.length > 0 ? this.#options.encoders.rest : this.#encoder();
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

  /** Ends the stream at once, because the client has gone. */
  abandon(): void {
    this.#close("client");
  }

  /** Ends the stream at once, because its reader is too far behind. */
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

  #push(event: Encoded): void {
    this.#buffer.push(event);
    this.#bufferedBytes += sizeOf(event);
    if (this.#bufferedBytes > this.#options.bufferBytesMax) return this.#close("slow");
    if (this.#bufferedBytes > chunkBytes && event instanceof Uint8Array) this.#options.backlog.add(this, event);
    this.#notify();
  }

  /** Wakes the reader after the present turn of the event loop, so that all events of one turn leave together. */
  #notify(): void {
    const wake = this.#wake;
    if (wake === undefined) return;
    this.#wake = undefined;
    this.#options.schedule(wake);
  }

  async #pull(): Promise<void> {
    while (this.#state !== "closed") {
      const { pause, pauseDelivery } = this.#options;
      const isLarge = this.#bufferedBytes >= largeDeliveryBytes;
      const pausing =
        this.#start.length > 0
          ? pause(chunkBytes)
          : isLarge
            ? pauseDelivery(Math.min(this.#bufferedBytes, chunkBytes))
            : undefined;
      if (pausing !== undefined) {
        await pausing;
        continue;
      }
      const chunk = this.#startChunk() ?? this.#bufferChunk();
      if (chunk !== undefined) {
        this.#controller!.enqueue(chunk);
        return;
      }
      if (this.#state === "ending") return this.#close("ended");
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  #startChunk(): WatchChunk | undefined {
    const events: Encoded[] = [];
    let length = 0;
    while (this.#startIndex < this.#start.length && length < chunkBytes) {
      const item = this.#start[this.#startIndex++]!;
      // A row of a table is short, but takes as long as its object.
      length += (item instanceof CacheEntry ? item : item.entry).value.length / bytesPerStartByte;
      const event = this.#startEvent(item);
      if (event === undefined) continue;
      events.push(event);
      length += sizeOf(event);
    }
    if (this.#startIndex === this.#start.length) this.#start = [];
    return events.length === 0 ? undefined : joined(events);
  }

  #startEvent(item: CacheEntry | CacheEvent): Encoded | undefined {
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
    this.#start = [];
    this.#options.backlog.delete(this);
    this.#options.cache.remove(this);
    // Even a slow reader gets a clean end. The client watches again from the last resourceVersion that it has read.
    if (!this.#isCancelled) this.#controller?.close();
    this.#notify();
    this.#options.onClose(why);
  }
}

/**
 * `localEventBytes` is the estimated memory of a buffered event for a watcher in this process. The object is shared.
 */
const localEventBytes = 128;

const sizeOf = (event: Encoded): number => (event instanceof Uint8Array ? event.length : localEventBytes);

/** All events of one stream are of the same type. */
function joined(events: readonly Encoded[]): WatchChunk {
  if (!(events[0] instanceof Uint8Array)) return events as readonly LocalEvent[];
  return events.length === 1 ? events[0] : concatBytes(events as readonly Uint8Array[]);
}
