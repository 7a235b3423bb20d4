/**
 * Limits how often a controller processes a large set of pods. Each run costs O(n), and each pod triggers several runs
 * while it starts, so the total cost would otherwise be quadratic.
 */
import type { Clock } from "#lib/base/index.ts";

/** A controller that only counts pods runs at most every 50 ms for 1,000 pods, and every 500 ms for 10,000 pods. */
export const countThrottlePodsPerMs = 20;
/** A controller that writes pod lists, which are sent to all watchers, runs at most every 200 ms for 1,000 pods. */
export const listThrottlePodsPerMs = 5;
/** Smaller sets are not throttled. */
const podsMin = 200;

export class Throttle {
  readonly #clock: Clock;
  readonly #podsPerMs: number;
  readonly #dueMs = new Map<string, number>();

  constructor(clock: Clock, podsPerMs: number) {
    this.#clock = clock;
    this.#podsPerMs = podsPerMs;
  }

  /** Returns the time until the next run is due. */
  waitMs(key: string): number {
    return Math.max(0, (this.#dueMs.get(key) ?? 0) - this.#clock.monotonicMs());
  }

  /** Records a run. Callers skip this for runs that create or delete pods, so that the next run is not delayed. */
  ran(key: string, pods: number, delayMsMin = 0): void {
    const delayMs = Math.max(delayMsMin, pods < podsMin ? 0 : pods / this.#podsPerMs);
    if (delayMs === 0) this.#dueMs.delete(key);
    else this.#dueMs.set(key, this.#clock.monotonicMs() + delayMs);
  }

  forget(key: string): void {
    this.#dueMs.delete(key);
  }
}
