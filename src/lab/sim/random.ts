/** A run's random numbers. All derive from one seed, and each component forks its own sequence. */
import { assert, fnv1aOfCodeUnits, mulberry32 } from "#lib/base/index.ts";
import type { Random } from "#lib/base/index.ts";

export class SeededRandom implements Random {
  readonly #seed: number;
  readonly #next: () => number;

  constructor(seed: number) {
    this.#seed = seed >>> 0;
    this.#next = mulberry32(this.#seed);
  }

  /** Returns a new sequence that depends only on the seed and `name`, not on how many numbers were drawn so far. */
  fork(name: string): SeededRandom {
    const hash = fnv1aOfCodeUnits(name, Math.imul(this.#seed ^ 0x9e3779b9, 0x85ebca6b));
    return new SeededRandom(hash ^ (hash >>> 15));
  }

  float(): number {
    return this.#next();
  }

  bytes(length: number): Uint8Array {
    return new Uint8Array(length).map(() => this.#next() * 256);
  }

  uuid(): string {
    const hex = this.bytes(16).toHex();
    return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-4${hex.slice(13, 16)}-a${hex.slice(17, 20)}-${hex.slice(20)}`;
  }

  chance(probability: number): boolean {
    return this.#next() < probability;
  }

  between(from: number, to: number): number {
    return from + (to - from) * this.#next();
  }

  /** Returns an integer in [0, end). */
  integer(end: number): number {
    return Math.floor(this.#next() * end);
  }

  pick<T>(list: readonly T[]): T {
    assert(list.length > 0, "sim: nothing to pick from");
    return list[this.integer(list.length)]!;
  }

  /** Small values are much more frequent than large ones, like most delays. */
  skewed(from: number, to: number): number {
    return from + (to - from) * this.#next() ** 4;
  }
}
