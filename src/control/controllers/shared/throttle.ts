/**
 * Limits how often a controller processes a large set of pods. The cost of each run grows with the number of pods, and
 * each pod wakes its controller several times while it starts. Without a limit, the total cost would grow with the
 * square.
 */
import type { Clock } from "#lib/base/index.ts";

/** A controller that only counts pods runs at most every 50 ms for 1,000 pods, and every 500 ms for 10,000 pods. */
export const podsPerMsCounted = 20;
/** Controllers that write lists of pods, which are sent to all watchers, run every 200 ms for 1,000 pods. */
export const podsPerMsListed = 5;
/** Smaller sets have no limit. */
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

  /** Notes a run. Runs that create or delete pods are not noted, so the next run follows at once. */
  ran(key: string, pods: number): void {
    if (pods < podsMin) this.#dueMs.delete(key);
    else this.#dueMs.set(key, this.#clock.monotonicMs() + pods / this.#podsPerMs);
  }

  forget(key: string): void {
    this.#dueMs.delete(key);
  }
}
