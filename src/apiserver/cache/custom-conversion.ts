/**
 * Converts a custom resource's cache entries and events to one of its versions (see `registry/custom-conversion.ts`).
 * Each entry is converted once, and the result is cached for the entry's lifetime.
 */
import type { ResourceDefinition } from "#api/index.ts";
import { convertCustomValues } from "../registry/custom-conversion.ts";
import { CacheEntry, CacheEvent } from "./entry.ts";
import type { ResourceCache } from "./resource-cache.ts";
import type { CacheWatcher } from "./watcher-index.ts";
import type { WatchTrigger } from "./field-index.ts";

type Maybe<T> = T | Promise<T>;

function then<T, U>(value: Maybe<T>, next: (value: T) => U): Maybe<U> {
  return value instanceof Promise ? value.then(next) : next(value);
}

const known = new WeakMap<ResourceDefinition, WeakMap<CacheEntry, CacheEntry>>();

/**
 * Returns the objects in the order of `entries`. The result is a promise only if a webhook converts; it rejects if the
 * webhook fails.
 */
export function convertEntries(
  definition: ResourceDefinition,
  entries: readonly CacheEntry[],
): Maybe<readonly CacheEntry[]> {
  if (definition.custom === undefined) return entries;
  let own = known.get(definition);
  if (own === undefined) known.set(definition, (own = new WeakMap()));
  const converted = own;
  const fresh = entries.filter((entry) => !converted.has(entry));
  if (fresh.length === 0) return entries.map((entry) => converted.get(entry)!);
  return then(convertCustomValues(definition, fresh), (values) => {
    for (const [index, entry] of fresh.entries()) {
      const value = values[index]!;
      converted.set(entry, value === entry.value ? entry : new CacheEntry({ ...entry, value }));
    }
    return entries.map((entry) => converted.get(entry)!);
  });
}

/**
 * Converts events. An event that needs no conversion stays the same object, so that its watchers share its encoding.
 */
export function convertEvents(
  definition: ResourceDefinition,
  events: readonly CacheEvent[],
): Maybe<readonly CacheEvent[]> {
  if (definition.custom === undefined) return events;
  const entries = new Set(events.flatMap(({ previous }) => previous ?? []));
  for (const { type, entry } of events) if (type !== "DELETED") entries.add(entry);
  const list = [...entries];
  return then(convertEntries(definition, list), (made) => {
    const converted = new Map(list.map((entry, index) => [entry, made[index]!]));
    return events.map((event) => eventOf(event, converted));
  });
}

function eventOf(event: CacheEvent, converted: ReadonlyMap<CacheEntry, CacheEntry>): CacheEvent {
  const previous = event.previous && converted.get(event.previous)!;
  // A deletion event has the last state of the object.
  const entry = event.type === "DELETED" ? previous!.at(event.entry.revision) : converted.get(event.entry)!;
  return entry === event.entry && previous === event.previous ? event : new CacheEvent(event.type, entry, previous);
}

/** Maximum events waiting for a conversion webhook. A watcher that exceeds this is terminated. */
const waitingMax = 10_000;

/** Sits between the cache and one custom resource watcher, and converts events in order. */
export class ConvertingWatcher implements CacheWatcher {
  readonly trigger: WatchTrigger | undefined;
  readonly #definition: ResourceDefinition;
  readonly #cache: ResourceCache;
  #watcher: CacheWatcher | undefined;
  #waiting: ((watcher: CacheWatcher) => Maybe<void>)[] = [];
  #isBusy = false;

  /** Starts receiving events immediately, and buffers them until `add` provides the watcher. */
  constructor(definition: ResourceDefinition, cache: ResourceCache, trigger: WatchTrigger | undefined) {
    this.#definition = definition;
    this.#cache = cache;
    this.trigger = trigger;
    cache.add(this);
  }

  /** Delivers the events that have been held, then all later ones. */
  add(watcher: CacheWatcher): void {
    this.#watcher = watcher;
    void this.#work();
  }

  remove(): void {
    this.#cache.remove(this);
    this.#waiting = [];
  }

  deliver(event: CacheEvent): void {
    this.#do((watcher) => {
      const converted = convertEvents(this.#definition, [event]);
      return then(converted, ([own]) => watcher.deliver(own!));
    });
  }

  bookmark(revision: number): void {
    this.#do((watcher) => watcher.bookmark(revision));
  }

  end(): void {
    this.#do((watcher) => watcher.end());
  }

  #do(step: (watcher: CacheWatcher) => Maybe<void>): void {
    this.#waiting.push(step);
    if (this.#waiting.length > waitingMax) this.#giveUp();
    else if (!this.#isBusy) void this.#work();
  }

  /** Delivers in the same turn of the event loop unless a webhook has to convert. */
  async #work(): Promise<void> {
    const watcher = this.#watcher;
    if (watcher === undefined) return;
    this.#isBusy = true;
    try {
      for (let step = this.#waiting.shift(); step !== undefined; step = this.#waiting.shift()) {
        const done = step(watcher);
        if (done instanceof Promise) await done;
      }
    } catch {
      // The client will restart its watch and then receive the webhook's error.
      this.#giveUp();
    } finally {
      this.#isBusy = false;
    }
  }

  #giveUp(): void {
    this.#waiting = [];
    this.#watcher?.end();
  }
}
