/**
 * Delivers events to watches.
 *
 *   watch() ─► unsynced ──catchUp──► synced ──publish──► …          any ──cancel, error, compaction──► closed
 *
 * A synced watch has received everything up to the published revision and is fed by `publish`. An unsynced one starts in
 * the past. It reads history in limited steps whenever `catchUp` is called, so that a long replay does not delay other work.
 * Each watch sees every revision at most once and in order, because both paths advance its `next` revision.
 */
import { assert } from "#lib/base/index.ts";
import { intervalContains, keyIntervalOf } from "./interval.ts";
import type { KeyInterval } from "./interval.ts";
import { StorageError } from "./storage.ts";
import type { StorageEvent, WatchHandle, WatchRequest, WatchSink } from "./storage.ts";

export interface EventSource {
  readonly revision: number;
  readonly compactRevision: number;
  events(revision: number): readonly StorageEvent[];
}

export interface WatchHubOptions {
  /** A sink threw an error; its watch has been closed. */
  readonly onSinkError: (error: unknown) => void;
}

interface Watch {
  readonly interval: KeyInterval;
  readonly request: WatchRequest;
  readonly sink: WatchSink;
  /** Next revision to deliver. */
  next: number;
  /** Whether anything was delivered since the last call to `progress`. */
  active: boolean;
  closed: boolean;
}

/** Synced watches on the same key range, which share the work of filtering events. */
interface Group {
  readonly interval: KeyInterval;
  readonly watches: Set<Watch>;
}

export class WatchHub {
  #source: EventSource;
  readonly #options: WatchHubOptions;
  readonly #groups = new Map<string, Group>();
  readonly #unsynced = new Set<Watch>();
  #published: number;
  #publishing = false;

  constructor(source: EventSource, options: WatchHubOptions) {
    this.#source = source;
    this.#options = options;
    this.#published = source.revision;
  }

  get hasUnsynced(): boolean {
    return this.#unsynced.size > 0;
  }

  watch(request: WatchRequest, sink: WatchSink): WatchHandle {
    const next = request.startRevision || this.#source.revision + 1;
    const interval = keyIntervalOf(request.key, request.rangeEnd);
    const watch: Watch = { interval, request, sink, next, active: false, closed: false };
    if (next > this.#source.revision) this.#join(watch);
    else this.#unsynced.add(watch);
    return { cancel: () => this.#remove(watch) };
  }

  /** Delivers the revisions applied since the last call to the synced watches. */
  publish(): void {
    assert(!this.#publishing, "watch hub: publish is not reentrant");
    const from = this.#published + 1;
    const to = this.#source.revision;
    if (from > to) return;
    this.#published = to;
    if (this.#groups.size === 0) return;
    this.#publishing = true;
    const events: StorageEvent[] = [];
    for (let revision = from; revision <= to; revision++) {
      for (const event of this.#source.events(revision)) events.push(event);
    }
    // Sinks may add and remove watches meanwhile. A new watch starts after this publication.
    for (const group of this.#groups.values()) {
      const selected = new SelectedEvents(events.filter((event) => intervalContains(group.interval, event.kv.key)));
      for (const watch of group.watches) {
        if (watch.next <= to) this.#deliver(watch, selected, to);
      }
    }
    this.#publishing = false;
  }

  /**
   * Switches to a source that is further ahead. The missed revisions are read from its history. A watch that needs
   * compacted revisions is closed with `Compacted`.
   */
  replaceSource(source: EventSource): void {
    assert(source.revision >= this.#published, "watch hub: a source that is behind the delivered revisions");
    this.#source = source;
    this.#published = source.revision;
    for (const watch of this.#synced()) {
      if (watch.next > source.revision) continue;
      this.#leave(watch);
      this.#unsynced.add(watch);
    }
  }

  /** Delivers about `eventsMax` events to unsynced watches. Returns true while there is more to do. */
  catchUp(eventsMax: number): boolean {
    let budget = eventsMax;
    // An unfinished watch is moved to the end of the set, so that watches share the budget round-robin.
    for (const watch of this.#unsynced) {
      if (budget <= 0) return true;
      budget -= this.#advance(watch, budget);
      this.#unsynced.delete(watch);
      if (watch.closed) continue;
      if (watch.next > this.#published) this.#join(watch);
      else this.#unsynced.add(watch);
    }
    return this.#unsynced.size > 0;
  }

  /** Calls `onProgress` of every synced watch that requested it and had no events since the last call. */
  progress(): void {
    const asking = this.#synced().filter(({ request }) => request.progressNotify);
    for (const watch of asking) {
      const isQuiet = !watch.active && watch.next <= this.#published + 1;
      watch.active = false;
      if (isQuiet) this.#call(watch, () => watch.sink.onProgress?.(this.#published));
    }
  }

  /** Closes every watch. */
  close(reason: StorageError): void {
    for (const watch of [...this.#unsynced, ...this.#synced()]) this.#end(watch, reason);
  }

  #synced(): Watch[] {
    return [...this.#groups.values()].flatMap((group) => [...group.watches]);
  }

  /** Delivers history to an unsynced watch. Returns the number of events that were read. */
  #advance(watch: Watch, eventsMax: number): number {
    if (watch.next < this.#source.compactRevision) {
      const { compactRevision } = this.#source;
      this.#end(watch, new StorageError("Compacted", "required revision has been compacted", { compactRevision }));
      return 0;
    }
    const events: StorageEvent[] = [];
    let met = 0;
    let revision = watch.next - 1;
    while (revision < this.#published && met < eventsMax) {
      const batch = this.#source.events(++revision);
      met += Math.max(1, batch.length);
      for (const event of batch) if (intervalContains(watch.interval, event.kv.key)) events.push(event);
    }
    this.#deliver(watch, new SelectedEvents(events), revision);
    return met;
  }

  #deliver(watch: Watch, selected: SelectedEvents, revision: number): void {
    const first = watch.next;
    watch.next = revision + 1;
    let events = selected.for(watch.request);
    // Only a watch that starts at a future revision can be handed events from before its start.
    if (events.length > 0 && events[0]!.kv.modRevision < first) {
      events = events.filter((event) => event.kv.modRevision >= first);
    }
    if (events.length === 0 || watch.closed) return;
    watch.active = true;
    this.#call(watch, () => watch.sink.onEvents(events, revision));
  }

  #call(watch: Watch, callback: () => void): void {
    if (watch.closed) return;
    try {
      callback();
    } catch (error) {
      this.#options.onSinkError(error);
      this.#end(watch, new StorageError("Closed", "the watch failed while it handled events", { cause: error }));
    }
  }

  #end(watch: Watch, reason: StorageError): void {
    if (watch.closed) return;
    this.#remove(watch);
    try {
      watch.sink.onClosed(reason);
    } catch (error) {
      this.#options.onSinkError(error);
    }
  }

  #join(watch: Watch): void {
    const id = groupId(watch.interval);
    let group = this.#groups.get(id);
    if (group === undefined) this.#groups.set(id, (group = { interval: watch.interval, watches: new Set() }));
    group.watches.add(watch);
  }

  #remove(watch: Watch): void {
    watch.closed = true;
    this.#unsynced.delete(watch);
    this.#leave(watch);
  }

  #leave(watch: Watch): void {
    const id = groupId(watch.interval);
    const group = this.#groups.get(id);
    if (group?.watches.delete(watch) && group.watches.size === 0) this.#groups.delete(id);
  }
}

/** The events for one key range, filtered as each watch requests. Each variant is computed at most once. */
class SelectedEvents {
  readonly #events: readonly StorageEvent[];
  readonly #shapes = new Map<number, readonly StorageEvent[]>();

  constructor(events: readonly StorageEvent[]) {
    this.#events = events;
  }

  for(request: WatchRequest): readonly StorageEvent[] {
    if (this.#events.length === 0) return this.#events;
    const shape = (request.prevKv ? 1 : 0) | (request.noPut ? 2 : 0) | (request.noDelete ? 4 : 0);
    let events = this.#shapes.get(shape);
    if (events === undefined) {
      events = this.#events;
      if (request.noPut) events = events.filter((event) => event.type !== "put");
      if (request.noDelete) events = events.filter((event) => event.type !== "delete");
      if (!request.prevKv) events = events.map((event) => ({ type: event.type, kv: event.kv }));
      this.#shapes.set(shape, events);
    }
    return events;
  }
}

function groupId(interval: KeyInterval): string {
  return interval.to === undefined
    ? `${interval.from.length}:${interval.from}`
    : `${interval.from.length}:${interval.from}${interval.to}`;
}
