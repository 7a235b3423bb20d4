/**
 * Finds the MTU of a path with padded probes, so it needs no ICMP (RFC 8899). Only an answer moves the lower bound, and the
 * next larger size is tried in every round, so a lost packet costs time and does not change the result. Pure.
 */
import { mtuRange } from "./member.ts";

/** A size counts as too large when it has got no answer in this many rounds in which a small probe has got one. */
const roundsMax = 5;

export class MtuSearch {
  readonly #max: number;
  readonly #expected: number;
  #passed: number = mtuRange.min;
  #rounds = 0;
  #fruitlessRounds = 0;

  /** `max` is the MTU of this machine, and `expected` is the result of the last search. */
  constructor({ max, expected }: { readonly max: number; readonly expected: number }) {
    this.#max = max;
    this.#expected = Math.min(expected, max);
  }

  get result(): number | undefined {
    return this.#passed >= this.#max || this.#fruitlessRounds > roundsMax ? this.#passed : undefined;
  }

  /** Returns the sizes of the next round in ascending order. The list is empty when there is a result. */
  nextRound(): readonly number[] {
    this.#fruitlessRounds++;
    if (this.result !== undefined) return [];
    if (this.#rounds++ === 0) return [this.#expected];
    if (this.#passed === this.#expected) return [this.#passed + 1];
    const sizes = new Set([this.#expected, this.#max]);
    for (let step = 1; this.#passed + step < this.#max; step *= 2) sizes.add(this.#passed + step);
    return [...sizes].filter((size) => size > this.#passed).sort((a, b) => a - b);
  }

  onAnswer(size: number): void {
    if (size <= this.#passed || size > this.#max) return;
    this.#passed = size;
    this.#fruitlessRounds = 0;
  }
}
