import type { Clock } from "../world.ts";

const hourMs = 3_600_000;

/**
 * Decides when the records of a history expire, without trusting the wall clock.
 *
 * Regular pruning never finds a record that is long overdue, unless the machine was off or its clock is ahead. The two
 * look the same, even after a restart. So pruning then pauses for an hour per overdue day, to let someone correct the
 * clock. The pause is never longer than a day, or than the retention period.
 */
export class Retention {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #periodMs: number;
  #prunedMs: number;

  constructor(clock: Pick<Clock, "monotonicMs">, periodMs: number) {
    this.#clock = clock;
    this.#periodMs = periodMs;
    this.#prunedMs = clock.monotonicMs();
  }

  /**
   * Returns the time before which the caller deletes its records, or -Infinity during a pause.
   *
   * @param oldestMs the time of the oldest record that can expire, or Infinity if there is none
   */
  cutoffMs(nowMs: number, oldestMs: number): number {
    const overdueMs = nowMs - this.#periodMs - oldestMs;
    const pauseMs = overdueMs > hourMs ? Math.min(overdueMs / 24, 24 * hourMs, this.#periodMs) : 0;
    if (this.#clock.monotonicMs() - this.#prunedMs < pauseMs) return -Infinity;
    this.#prunedMs = this.#clock.monotonicMs();
    return nowMs - this.#periodMs;
  }
}
