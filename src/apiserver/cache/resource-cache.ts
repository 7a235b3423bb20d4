/**
 * The in-memory state of one resource: objects by key, a window of recent events, and watchers.
 *
 * All methods are synchronous, so every reader sees the same revision between two store callbacks.
 */
import { CompactHashMap } from "#lib/base/index.ts";
import { type KeyValue, OrderedIndex, type StorageEvent } from "#store/mvcc/index.ts";
import { isUnreadable, unreadableError } from "#apiserver/encryption/index.ts";
import { namespacePrefix, prefixEnd } from "../registry/keys.ts";
import { CacheEntry, CacheEvent, type CacheListener } from "./entry.ts";
import { FieldIndex, keyField, type WatchTrigger } from "./field-index.ts";
import type { PastEvents } from "./past-events.ts";
import { type CacheWatcher, WatcherIndex } from "./watcher-index.ts";

/** Holds a key's entry. It is mutable so that updating an object does not touch the long-lived indexes. */
interface Slot {
  readonly key: string;
  entry: CacheEntry;
}

const isOf = (slot: Slot, key: string): boolean => slot.key === key;

/**
 * Minimum number of events kept, as upstream. On a rarely changing resource, this lets a client resume its watch after
 * any idle time, even if it does not use bookmarks.
 */
const windowEventsMin = 100;

export class ResourceCache {
  readonly prefix: string;
  readonly #windowMax: number;
  #slots = new CompactHashMap<Slot>(isOf);
  #sorted = new OrderedIndex<Slot>();
  /** Objects whose latest value cannot be decrypted. Their last readable value, if any, stays in the cache. */
  readonly #unreadable = new Map<string, KeyValue>();
  readonly #windowBytesMax: number;
  #window: CacheEvent[] = [];
  #windowBytes = 0;
  #objectBytes = 0;
  readonly #namespaceBytes = new Map<string, number>();
  /** The window holds every event after this revision. */
  #floor = 0;
  readonly #followers: CacheListener[] = [];
  readonly #indexes = new Map<string, FieldIndex>();
  readonly #watchers = new WatcherIndex();

  /**
   * `floor` is the revision up to which no events are available. The caller must ensure that nothing was stored for
   * this resource up to that revision, or else call `reset` and `load` next.
   */
  constructor(prefix: string, window: { readonly events: number; readonly bytes: number }, floor: number) {
    this.#floor = floor;
    this.prefix = prefix;
    this.#windowMax = window.events;
    this.#windowBytesMax = window.bytes;
  }

  get size(): number {
    return this.#slots.size;
  }

  /** Returns `PLURAL.GROUP`. The prefix is `/registry/GROUP/PLURAL/`. */
  get name(): string {
    return this.prefix.split("/").slice(2, -1).toReversed().join(".");
  }

  /** The size of the stored objects and of the events in the window. These bytes are shared with the store. */
  get bytes(): { readonly objects: number; readonly window: number } {
    return { objects: this.#objectBytes, window: this.#windowBytes };
  }

  /** Returns the size of a namespace's stored objects. */
  bytesIn(namespace: string): number {
    return this.#namespaceBytes.get(namespace) ?? 0;
  }

  #addBytes({ namespace }: CacheEntry, bytes: number): void {
    this.#objectBytes += bytes;
    const sum = this.bytesIn(namespace) + bytes;
    if (sum === 0) this.#namespaceBytes.delete(namespace);
    else this.#namespaceBytes.set(namespace, sum);
  }

  get floor(): number {
    return this.#floor;
  }

  get watcherCount(): number {
    return this.watchers().length;
  }

  /** Clears the cache before a full relist. Earlier events are no longer available. */
  reset(revision: number): void {
    this.#slots = new CompactHashMap(isOf);
    this.#sorted = new OrderedIndex();
    this.#unreadable.clear();
    this.#window = [];
    this.#windowBytes = 0;
    this.#objectBytes = 0;
    this.#namespaceBytes.clear();
    this.#floor = revision;
    for (const follower of this.#followers) follower.clear();
    for (const watcher of this.watchers()) watcher.end();
  }

  /** Followers cannot be removed. */
  follow(follower: CacheListener): void {
    this.#followers.push(follower);
    for (const { entry } of this.#slots.values()) follower.set(entry, undefined);
  }

  /** Adds an object from the list that follows `reset`, without emitting an event. */
  load(kv: KeyValue): void {
    if (isUnreadable(kv.value)) return void this.#unreadable.set(kv.key, kv);
    const entry = CacheEntry.of(kv, this.prefix);
    this.#insert(entry);
    this.#addBytes(entry, kv.value.length);
    for (const follower of this.#followers) follower.set(entry, undefined);
  }

  apply(event: StorageEvent): void {
    const { kv } = event;
    if (isUnreadable(kv.value)) return void this.#unreadable.set(kv.key, kv);
    if (this.#unreadable.size > 0) this.#unreadable.delete(kv.key);
    const slot = this.#slots.get(kv.key);
    const previous = slot?.entry;
    if (event.type === "delete") {
      if (previous === undefined) return;
      this.#addBytes(previous, -previous.value.length);
      this.#slots.delete(kv.key);
      this.#sorted.remove(kv.key);
      for (const follower of this.#followers) follower.delete(previous);
      this.#dispatch(new CacheEvent("DELETED", previous.at(kv.modRevision), previous));
      return;
    }
    const entry = previous?.next(kv) ?? CacheEntry.of(kv, this.prefix);
    this.#addBytes(entry, kv.value.length - (previous?.value.length ?? 0));
    if (slot === undefined) this.#insert(entry);
    else slot.entry = entry;
    for (const follower of this.#followers) follower.set(entry, previous);
    this.#dispatch(new CacheEvent(previous === undefined ? "ADDED" : "MODIFIED", entry, previous));
  }

  /** Returns the keys of objects that cannot be decrypted. */
  get unreadable(): Iterable<string> {
    return this.#unreadable.keys();
  }

  get hasUnreadable(): boolean {
    return this.#unreadable.size > 0;
  }

  /**
   * Throws InternalError if the object with this key, or any object in the namespace, cannot be decrypted. Returning a
   * list without that object would wrongly suggest that it does not exist.
   */
  checkReadable({ key, namespace }: { readonly key: string | undefined; readonly namespace: string }): void {
    if (this.#unreadable.size === 0) return;
    const prefix = namespacePrefix(this.prefix, namespace);
    for (const kv of this.#unreadable.values()) {
      if (key === undefined ? kv.key.startsWith(prefix) : kv.key === key) throw unreadableError(kv);
    }
  }

  get(key: string): CacheEntry | undefined {
    return this.#slots.get(key)?.entry;
  }

  #insert(entry: CacheEntry): void {
    const slot = { key: entry.key, entry };
    this.#slots.set(slot.key, slot);
    this.#sorted.insert(slot);
  }

  /** Returns the entries in key order. Later changes do not affect the result. */
  list(namespace: string): readonly CacheEntry[] {
    return this.page(namespace, 0).entries;
  }

  /** Returns the first `limit` entries and the number remaining. A limit of 0 returns all entries. */
  page(namespace: string, limit: number): { readonly entries: readonly CacheEntry[]; readonly remaining: number } {
    const prefix = namespacePrefix(this.prefix, namespace);
    const end = prefixEnd(prefix);
    const entries: CacheEntry[] = [];
    this.#sorted.scan(prefix, end, ({ entry }) => entries.push(entry) !== limit);
    return { entries, remaining: limit === 0 ? 0 : this.#sorted.count(prefix, end) - entries.length };
  }

  /** Indexes a field, which makes `candidates` fast for triggers on it. */
  indexBy(field: string, valueOf: WatchTrigger["valueOf"]): FieldIndex {
    const index = new FieldIndex(valueOf);
    this.#indexes.set(field, index);
    this.follow(index);
    return index;
  }

  /**
   * Returns a superset of the entries that match the trigger, in key order. It includes non-matching entries if the
   * field is not indexed.
   */
  candidates({ namespace, trigger }: { namespace: string; trigger: WatchTrigger | undefined }): readonly CacheEntry[] {
    if (trigger?.field === keyField) {
      const entry = this.get(trigger.value);
      return entry === undefined ? [] : [entry];
    }
    const index = trigger?.value ? this.#indexes.get(trigger.field) : undefined;
    if (index === undefined) return this.list(namespace);
    return [...(index.get(trigger!.value)?.values() ?? [])].sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  /**
   * Returns the events after `revision`, or undefined if the window does not reach back so far. Like `candidates`, it omits
   * those that do not match the trigger if that needs no decoding.
   */
  since(revision: number, trigger?: WatchTrigger): readonly CacheEvent[] | undefined {
    if (revision < this.#floor) return undefined;
    let low = 0;
    let high = this.#window.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#window[middle]!.entry.revision <= revision) low = middle + 1;
      else high = middle;
    }
    const events = this.#window.slice(low);
    if (trigger === undefined || !(trigger.field === keyField || this.#indexes.has(trigger.field))) return events;
    const { value, valueOf } = trigger;
    return events.filter(
      ({ entry, previous }) => valueOf(entry) === value || (previous && valueOf(previous) === value),
    );
  }

  /** Extends the window into the past, within its limits, unless that would leave a gap. Returns the added events. */
  prepend({ after, upTo, events }: PastEvents): readonly CacheEvent[] {
    const isReadable = ({ kv, prevKv = kv }: StorageEvent) => !isUnreadable(kv.value) && !isUnreadable(prevKv.value);
    if (upTo !== this.#floor || !events.every(isReadable)) return [];
    const added: CacheEvent[] = [];
    this.#floor = after;
    for (const stored of events.toReversed()) {
      const event = CacheEvent.of(stored, this.prefix);
      const bytes = this.#windowBytes + event.entry.value.length;
      if (bytes > this.#windowBytesMax || this.#window.length + added.length >= this.#windowMax) {
        this.#floor = event.entry.revision;
        break;
      }
      this.#windowBytes = bytes;
      added.push(event);
    }
    this.#window = added.reverse().concat(this.#window);
    return added;
  }

  /** Decodes a prepended event now, so that `since` does not have to. Returns false if the resource has no index. */
  readIndexedFields({ entry, previous = entry }: CacheEvent): boolean {
    for (const { fieldOf } of this.#indexes.values()) [entry, previous].forEach((each) => fieldOf(each));
    return this.#indexes.size > 0;
  }

  /** Drops events up to `revision` from the window, but keeps at least `windowEventsMin`. */
  forgetUpTo(revision: number): void {
    const kept = Math.max(this.since(revision)?.length ?? this.#window.length, windowEventsMin);
    if (kept < this.#window.length) this.#shorten(kept, this.#windowBytesMax);
  }

  add(watcher: CacheWatcher): void {
    this.#watchers.add(watcher);
  }

  remove(watcher: CacheWatcher): void {
    this.#watchers.delete(watcher);
  }

  /** Drops the oldest events until at most `eventsMax` with at most `bytesMax` are left. */
  #shorten(eventsMax: number, bytesMax: number): void {
    let dropped = 0;
    while (
      this.#window.length - dropped > eventsMax ||
      (this.#windowBytes > bytesMax && dropped < this.#window.length)
    ) {
      this.#windowBytes -= this.#window[dropped++]!.entry.value.length;
    }
    this.#floor = this.#window[dropped - 1]!.entry.revision;
    this.#window = this.#window.slice(dropped);
  }

  #dispatch(event: CacheEvent): void {
    this.#window.push(event);
    this.#windowBytes += event.entry.value.length;
    if (this.#window.length >= this.#windowMax * 2) this.#shorten(this.#windowMax, this.#windowBytesMax);
    else if (this.#windowBytes > this.#windowBytesMax) this.#shorten(this.#window.length, this.#windowBytesMax / 2);
    this.#watchers.deliver(event);
    event.forgetEncoded();
  }

  watchers(): readonly CacheWatcher[] {
    return this.#watchers.all();
  }
}
