/**
 * A map for a million objects that contain their own keys. After each write to a large `Map`, the garbage collector
 * scans all of it, and a `Map` keeps a second copy of each key. This table finds keys by numbers, which the collector
 * does not scan, and stores the objects in chunks, of which it scans only the changed ones. The table does not shrink.
 */
export class Table<V extends object> {
  readonly #hasKey: (value: V, key: string) => boolean;
  readonly #chunks: (V | undefined)[][] = [];
  /** `#free` has the slots of deleted objects, which are used again first. */
  readonly #free: number[] = [];
  #slotsUsed = 0;
  #size = 0;
  /**
   * The table uses open addressing with linear probing. Each place has a slot or `nowhere`, and the hash of its key.
   */
  #slots = new Int32Array(capacityMin).fill(nowhere);
  #hashes = new Int32Array(capacityMin);

  /** `hasKey` says whether the object has this key. */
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

  /** Returns the object that had the key before. */
  set(key: string, value: V): V | undefined {
    const hash = hashOf(key);
    const place = this.#find(key, hash);
    const slot = this.#slots[place]!;
    if (slot !== nowhere) return this.#put(slot, value);
    const added = this.#free.pop() ?? this.#slotsUsed++;
    this.#slots[place] = added;
    this.#hashes[place] = hash;
    this.#size += 1;
    if (this.#size > this.#slots.length * loadMax) this.#grow();
    return this.#put(added, value);
  }

  /** Returns the deleted object. */
  delete(key: string): V | undefined {
    const place = this.#find(key, hashOf(key));
    const slot = this.#slots[place]!;
    if (slot === nowhere) return undefined;
    this.#free.push(slot);
    this.#size -= 1;
    this.#vacate(place);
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

  /** Returns the place of the key, or the free place where it would be inserted. */
  #find(key: string, hash: number): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let place = hash & mask;
    for (; slots[place] !== nowhere; place = (place + 1) & mask) {
      if (this.#hashes[place] === hash && this.#hasKey(this.at(slots[place]!)!, key)) break;
    }
    return place;
  }

  /** Frees a place. Entries behind it that would not be found across a free place move forward. */
  #vacate(place: number): void {
    const slots = this.#slots;
    const hashes = this.#hashes;
    const mask = slots.length - 1;
    let gap = place;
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
      let place = hashes[from]! & (capacity - 1);
      while (this.#slots[place] !== nowhere) place = (place + 1) & (capacity - 1);
      this.#slots[place] = slots[from]!;
      this.#hashes[place] = hashes[from]!;
    }
  }
}

/** A chunk has 2 to the power of `chunkBits` objects. */
const chunkBits = 9;
const chunkMask = 2 ** chunkBits - 1;
/** All capacities are powers of two. */
const capacityMin = 8;
/** Above this load, probing becomes slow. */
const loadMax = 0.75;
const nowhere = -1;

/** The hash is FNV-1a. The low bits choose the place, so the high ones are folded into them. */
function hashOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < key.length; index++) hash = Math.imul(hash ^ key.charCodeAt(index), 0x01000193);
  return hash ^ (hash >>> 15);
}
