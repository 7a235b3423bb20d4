/**
 * An LRU cache with a name, a size limit in bytes and an idle timeout, built on lru-cache.
 *
 * A cache reads no clock and starts no timers, so pure modules can use one. Time advances for all of a thread's caches
 * when its owner calls `expireCaches`.
 */
import { LRUCache } from "lru-cache";

export interface CacheOptions<K, V> {
  /** Label for `kubun_cache_bytes`. Caches with the same name are summed. */
  readonly name: string;
  /**
   * Size limit, beyond which the least recently used entries are evicted. An entry larger than the limit is not stored.
   */
  readonly bytesMax: number;
  /** Entry limit, for caches whose capacity is configurable or follows upstream. */
  readonly entriesMax?: number;
  /** An entry is evicted after this long without a read or write, rounded up to `expiryIntervalMs`. */
  readonly ageMs: number;
  /** Estimates a value's memory. The cache adds the size of string keys and its own overhead. */
  readonly bytesOf: (value: V, key: K) => number;
}

/** Time that passes with each call to `expireCaches`. */
export const expiryIntervalMs = 10_000;

/** Per-entry overhead of lru-cache and the key's header. */
const entryBytes = 100;

/** The current interval number. It starts at 1, because lru-cache treats time 0 as "never expires". */
let interval = 1;
const intervalClock = { now: () => interval };

/** All caches that have ever stored an entry. The references are weak, so that caches need not be closed. */
const caches = new Set<WeakRef<Pick<Cache<{}, {}>, "name" | "bytes" | "expire" | "clear">>>();

export class Cache<K extends {}, V extends {}> {
  readonly #options: CacheOptions<K, V>;
  /** Undefined while the cache is empty, because an LRUCache's arrays never shrink. */
  #entries: LRUCache<K, V> | undefined;
  #isRegistered = false;
  /**
   * Memoizes the last hit, because callers such as the scheduler look up one key many times in a row. It is cleared on
   * every change and interval, so that the entry's recency and age stay correct.
   */
  #lastKey: K | undefined;
  #lastValue: V | undefined;

  constructor(options: CacheOptions<K, V>) {
    this.#options = options;
  }

  get name(): string {
    return this.#options.name;
  }

  get size(): number {
    return this.#entries?.size ?? 0;
  }

  get bytes(): number {
    return this.#entries?.calculatedSize ?? 0;
  }

  get(key: K): V | undefined {
    if (key === this.#lastKey) return this.#lastValue;
    const value = this.#entries?.get(key);
    if (value !== undefined) {
      this.#lastKey = key;
      this.#lastValue = value;
    }
    return value;
  }

  /** If `create` throws, nothing is cached. */
  getOrCreate(key: K, create: (key: K) => V): V {
    const known = this.get(key);
    if (known !== undefined) return known;
    const ownKey = detached(key);
    const value = create(ownKey);
    this.#store(ownKey, value);
    return value;
  }

  set(key: K, value: V): void {
    // For an existing key, lru-cache keeps the original key, so no copy is needed.
    this.#store(this.#entries?.has(key) ? key : detached(key), value);
  }

  delete(key: K): void {
    this.#forgetLast();
    this.#entries?.delete(key);
  }

  clear(): void {
    this.#forgetLast();
    this.#entries = undefined;
  }

  /** Evicts entries that have been idle for `ageMs`. Called by `expireCaches`. */
  expire(): void {
    this.#forgetLast();
    this.#entries?.purgeStale();
    if (this.size === 0) this.clear();
  }

  #store(key: K, value: V): void {
    this.#forgetLast();
    const entries = (this.#entries ??= this.#createEntries());
    entries.set(key, value);
    // lru-cache's `max` option would preallocate all entries.
    if (entries.size > (this.#options.entriesMax ?? Infinity)) entries.pop();
  }

  #forgetLast(): void {
    this.#lastKey = undefined;
    this.#lastValue = undefined;
  }

  #createEntries(): LRUCache<K, V> {
    if (!this.#isRegistered) caches.add(new WeakRef(this));
    this.#isRegistered = true;
    const { bytesMax, ageMs, bytesOf } = this.#options;
    return new LRUCache<K, V>({
      maxSize: bytesMax,
      sizeCalculation: (value, key) => entryBytes + keyBytes(key) + Math.ceil(bytesOf(value, key)),
      ttl: Math.ceil(ageMs / expiryIntervalMs),
      updateAgeOnGet: true,
      perf: intervalClock,
      // With any other resolution, lru-cache starts timers.
      ttlResolution: 0,
    });
  }
}

/**
 * Copies a string key. A string slice retains its whole parent, such as a request body, which no limit would account
 * for. A JSON round trip forces a copy, whereas slicing and concatenation do not.
 */
const detached = <K>(key: K): K => (typeof key === "string" ? (JSON.parse(JSON.stringify(key)) as K) : key);

const keyBytes = (key: unknown): number => (typeof key === "string" ? 2 * key.length : 0);

/** Advances all of this thread's caches by `expiryIntervalMs`, and evicts expired entries. */
export function expireCaches(): void {
  interval += 1;
  for (const cache of liveCaches()) cache.expire();
}

/** Empties all caches of this thread. */
export function clearCaches(): void {
  for (const cache of liveCaches()) cache.clear();
}

/** Returns the estimated memory of this thread's caches. A cache is listed once it has stored an entry. */
export function cacheBytesByName(): ReadonlyMap<string, number> {
  const bytes = new Map<string, number>();
  for (const cache of liveCaches()) bytes.set(cache.name, (bytes.get(cache.name) ?? 0) + cache.bytes);
  return bytes;
}

function* liveCaches() {
  for (const reference of caches) {
    const cache = reference.deref();
    if (cache === undefined) caches.delete(reference);
    else yield cache;
  }
}
