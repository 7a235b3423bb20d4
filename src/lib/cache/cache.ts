/**
 * The one kind of cache: it has a name, a bound in bytes, and an age. lru-cache does the bookkeeping.
 *
 * A cache reads no clock and starts no timer, so pure modules can have one. Time passes for all caches of a thread when
 * its owner calls `expireCaches` (decision 0088).
 */
import { LRUCache } from "lru-cache";

export interface CacheOptions<K, V> {
  /** `name` is the label of `kubun_cache_bytes`. Caches of one name are added up. */
  readonly name: string;
  /** Beyond this bound, the least recently used entries leave. An entry that alone exceeds it is not kept. */
  readonly bytesMax: number;
  /** A second bound, for caches whose number of entries is a setting or follows upstream. */
  readonly entriesMax?: number;
  /** An entry leaves when it has been neither read nor set for this time, rounded up to `expiryIntervalMs`. */
  readonly ageMs: number;
  /** Estimates the memory of a value. The cache adds the bytes of a key that is a string, and of its own records. */
  readonly bytesOf: (value: V, key: K) => number;
}

/** One call of `expireCaches` stands for this time. */
export const expiryIntervalMs = 10_000;

/** `entryBytes` is the memory that lru-cache and the header of a key need for each entry. */
const entryBytes = 100;

/** The number of the present interval. lru-cache takes a time of 0 for "never expires". */
let interval = 1;
const intervalClock = { now: () => interval };

/** A cache joins this set with its first entry. The references are weak, so that a cache needs no closing. */
const caches = new Set<WeakRef<Pick<Cache<{}, {}>, "name" | "bytes" | "expire" | "clear">>>();

export class Cache<K extends {}, V extends {}> {
  readonly #options: CacheOptions<K, V>;
  /** `#entries` is undefined while the cache is empty, because the arrays of an LRUCache never shrink. */
  #entries: LRUCache<K, V> | undefined;
  #isRegistered = false;
  /**
   * The cache remembers the last hit, because callers such as the scheduler ask for one key many times in a row. Each
   * change forgets it, and so does each interval, so that its entry is always the most recently used one and has the
   * right age.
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

  /** If `create` throws, nothing is kept. */
  getOrCreate(key: K, create: (key: K) => V): V {
    const known = this.get(key);
    if (known !== undefined) return known;
    const ownKey = detached(key);
    const value = create(ownKey);
    this.#store(ownKey, value);
    return value;
  }

  set(key: K, value: V): void {
    // For a key that it has, lru-cache keeps the one that it got first.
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

  /** Removes the entries that have reached their age. `expireCaches` calls it. */
  expire(): void {
    this.#forgetLast();
    this.#entries?.purgeStale();
    if (this.size === 0) this.clear();
  }

  #store(key: K, value: V): void {
    this.#forgetLast();
    const entries = (this.#entries ??= this.#createEntries());
    entries.set(key, value);
    // The option `max` of lru-cache would allocate room for all entries at once.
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
 * A slice of a string keeps the whole string in memory, such as the body of a request, and no bound would count that.
 * The way through JSON makes a copy; slices and concatenations do not.
 */
const detached = <K>(key: K): K => (typeof key === "string" ? (JSON.parse(JSON.stringify(key)) as K) : key);

const keyBytes = (key: unknown): number => (typeof key === "string" ? 2 * key.length : 0);

/** Lets `expiryIntervalMs` pass for all caches of this thread, and removes the entries that have reached their age. */
export function expireCaches(): void {
  interval += 1;
  for (const cache of liveCaches()) cache.expire();
}

/** Empties all caches of this thread. */
export function clearCaches(): void {
  for (const cache of liveCaches()) cache.clear();
}

/** Returns the estimated memory of the caches of this thread. A cache appears with its first entry. */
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
