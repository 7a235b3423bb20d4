/**
 * A timing wheel: schedules many items on one timer. Due times are rounded up to ticks, and the items of one tick are
 * delivered together. Items cannot be removed, so the receiver must ignore obsolete ones.
 */
import TinyQueue from "tinyqueue";
import { type Cancel, type Clock } from "#lib/base/index.ts";

export class TimingWheel<T> {
  readonly #clock: Clock;
  readonly #tickMs: number;
  readonly #onDue: (items: readonly T[]) => void;
  readonly #ticks = new Map<number, T[]>();
  /** Min-heap of the keys of `#ticks`. */
  readonly #order = new TinyQueue<number>();
  /** The tick that the timer is set for. */
  #next = Number.POSITIVE_INFINITY;
  #cancel: Cancel = () => {};
  #isStopped = false;

  constructor(options: {
    readonly clock: Clock;
    readonly tickMs: number;
    readonly onDue: (items: readonly T[]) => void;
  }) {
    this.#clock = options.clock;
    this.#tickMs = options.tickMs;
    this.#onDue = options.onDue;
  }

  /** Does nothing after `stop`. */
  add(item: T, delayMs: number): void {
    if (this.#isStopped) return;
    const tick = Math.ceil((this.#clock.monotonicMs() + delayMs) / this.#tickMs);
    const items = this.#ticks.get(tick);
    if (items !== undefined) items.push(item);
    else {
      this.#ticks.set(tick, [item]);
      this.#order.push(tick);
    }
    if (tick < this.#next) this.#wait(tick);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  #wait(tick: number): void {
    this.#cancel();
    this.#next = tick;
    const delayMs = Math.max(0, tick * this.#tickMs - this.#clock.monotonicMs());
    this.#cancel = this.#clock.after(delayMs, () => this.#turn());
  }

  #turn(): void {
    const now = this.#clock.monotonicMs() / this.#tickMs;
    const items: T[] = [];
    for (let tick = this.#order.peek(); tick !== undefined && tick <= now; tick = this.#order.peek()) {
      this.#order.pop();
      for (const item of this.#ticks.get(tick)!) items.push(item);
      this.#ticks.delete(tick);
    }
    this.#next = Number.POSITIVE_INFINITY;
    if (items.length > 0) this.#onDue(items);
    const next = this.#order.peek();
    if (next !== undefined && next < this.#next) this.#wait(next);
  }
}
