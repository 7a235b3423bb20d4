/**
 * Measures event loop lag: how late timers fire. A stall longer than the interval is recorded as one sample of about
 * its length.
 */
import { type Cancel, type Clock, coalescedDelayMs } from "#lib/base/index.ts";
import { Histogram } from "./registry.ts";
import type { HistogramData } from "./text-format.ts";

export const loopLagBucketsSeconds = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1];

/**
 * Sampling interval. It is long because each sample wakes a thread, and such wakeups are most of an idle node's CPU
 * cost. A stall as long as a Raft election timeout is still always detected.
 */
const everyMs = 1_000;

export class EventLoopLag {
  readonly #clock: Clock;
  readonly #seconds = new Histogram(loopLagBucketsSeconds);
  #cancel: Cancel | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  start(): void {
    const delayMs = coalescedDelayMs(this.#clock, everyMs);
    const due = this.#clock.monotonicMs() + delayMs;
    this.#cancel = this.#clock.after(delayMs, () => {
      this.#seconds.add(Math.max(0, this.#clock.monotonicMs() - due) / 1_000);
      this.start();
    });
  }

  stop(): void {
    this.#cancel?.();
  }

  /** Returns a copy, in seconds. */
  histogram(): HistogramData {
    return structuredClone(this.#seconds);
  }
}
