import { fnv1aOfCodeUnits } from "../encoding/fnv.ts";

/**
 * A hash map for millions of objects that contain their own keys. The garbage collector rescans a large `Map` after
 * every write, and a `Map` stores a second copy of each key. This table avoids both costs. It indexes keys in typed
 * arrays, which the collector does not scan. It stores the objects in chunks, and the collector rescans only the
 * modified chunks. The table never shrinks.
 */
export class CompactHashMap<V extends object> {
  readonly #hasKey: (value: V, key: string) => boolean;
  readonly #chunks: (V | undefined)[][] = [];
  /** Slots of deleted objects, which are reused first. */
  readonly #free: number[] = [];
  #slotsUsed = 0;
  #size = 0;
  /** Open addressing with linear probing. Each bucket holds a slot, or `nowhere`, and the key's hash. */
  #slots = new Int32Array(capacityMin).fill(nowhere);
  #hashes = new Int32Array(capacityMin);

  /** `hasKey` reports whether an object has the given key. */
  constructor(hasKey: (value: V, key: string) => boolean) {
    this.#hasKey = hasKey;
  }

  get size(): number {
    return this.#size;
  }

  get(key: string): V | undefined {
    const slot = this.slotOf(key);
    return slot === nowhere ? undefined : this.at(slot);
  }

  /** Returns a small number that identifies the key until it is deleted, or -1 for an unknown key. */
  slotOf(key: string): number {
    return this.#slots[this.#find(key, hashOf(key))]!;
  }

  at(slot: number): V | undefined {
    return this.#chunks[slot >> chunkBits]?.[slot & chunkMask];
  }

  /** Returns the previous object for the key. */
  set(key: string, value: V): V | undefined {
    const hash = hashOf(key);
    const bucket = this.#find(key, hash);
    const slot = this.#slots[bucket]!;
    if (slot !== nowhere) return this.#put(slot, value);
    const added = this.#free.pop() ?? this.#slotsUsed++;
    this.#slots[bucket] = added;
    this.#hashes[bucket] = hash;
    this.#size += 1;
    if (this.#size > this.#slots.length * loadMax) this.#grow();
    return this.#put(added, value);
  }

  /** Returns the deleted object. */
  delete(key: string): V | undefined {
    const bucket = this.#find(key, hashOf(key));
    const slot = this.#slots[bucket]!;
    if (slot === nowhere) return undefined;
    this.#free.push(slot);
    this.#size -= 1;
    this.#vacate(bucket);
    return this.#put(slot, undefined);
  }

  /** Yields the values in no particular order. */
  *values(): Generator<V, void> {
    for (const chunk of this.#chunks) for (const value of chunk) if (value !== undefined) yield value;
  }

  #put(slot: number, value: V | undefined): V | undefined {
    const chunk = (this.#chunks[slot >> chunkBits] ??= []);
    const old = chunk[slot & chunkMask];
    chunk[slot & chunkMask] = value;
    return old;
  }

  /** Returns the key's bucket, or the empty bucket where it would be inserted. */
  #find(key: string, hash: number): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let bucket = hash & mask;
    for (; slots[bucket] !== nowhere; bucket = (bucket + 1) & mask) {
      if (this.#hashes[bucket] === hash && this.#hasKey(this.at(slots[bucket]!)!, key)) break;
    }
    return bucket;
  }

  /** Empties a bucket, and shifts back later entries that the gap would make unreachable. */
  #vacate(bucket: number): void {
    const slots = this.#slots;
    const hashes = this.#hashes;
    const mask = slots.length - 1;
    let gap = bucket;
    for (let next = (gap + 1) & mask; slots[next] !== nowhere; next = (next + 1) & mask) {
      const isFoundWithoutGap = ((next - hashes[next]!) & mask) < ((next - gap) & mask);
      if (isFoundWithoutGap) continue;
      slots[gap] = slots[next]!;
      hashes[gap] = hashes[next]!;
      gap = next;
    }
    slots[gap] = nowhere;
  }

  #grow(): void {
    const slots = this.#slots;
    const hashes = this.#hashes;
    const capacity = slots.length * 2;
    this.#slots = new Int32Array(capacity).fill(nowhere);
    this.#hashes = new Int32Array(capacity);
    for (let from = 0; from < slots.length; from++) {
      if (slots[from] === nowhere) continue;
      let bucket = hashes[from]! & (capacity - 1);
      while (this.#slots[bucket] !== nowhere) bucket = (bucket + 1) & (capacity - 1);
      this.#slots[bucket] = slots[from]!;
      this.#hashes[bucket] = hashes[from]!;
    }
  }
}

/** Log2 of the number of objects per chunk. */
const chunkBits = 9;
const chunkMask = 2 ** chunkBits - 1;
/** All capacities are powers of two. */
const capacityMin = 8;
/** Above this load, probing becomes slow. */
const loadMax = 0.75;
const nowhere = -1;

/** FNV-1a. The low bits select the bucket, so the high bits are folded into them. */
function hashOf(key: string): number {
  const hash = fnv1aOfCodeUnits(key);
  return hash ^ (hash >>> 15);
}
