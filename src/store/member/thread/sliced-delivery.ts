/**
 * Delivers another thread's messages in time slices, so that timers and sockets are not starved. Bun keeps delivering
 * messages for as long as any are pending. Under a steady write load each message triggers the next, so no timer would
 * ever run. A slice therefore ends after `timeSliceMsMax`, and later messages wait for the next event loop turn.
 */
export interface TimeSlicedDeliveryOptions<T> {
  readonly handle: (message: T) => void;
  readonly nowMs: () => number;
  /** Schedules a callback to run after timers and sockets, like `setImmediate`. */
  readonly afterOthers: (callback: () => void) => void;
}

/** Maximum slice duration, which bounds how long one slice delays a timer. */
export const timeSliceMsMax = 5;

export class TimeSlicedDelivery<T> {
  readonly #options: TimeSlicedDeliveryOptions<T>;
  #waiting: T[] = [];
  /** Undefined between slices. */
  #sliceStartMs: number | undefined;

  constructor(options: TimeSlicedDeliveryOptions<T>) {
    this.#options = options;
  }

  /** Handles the message now or in a later slice, preserving order. */
  deliver(message: T): void {
    const nowMs = this.#options.nowMs();
    if (this.#sliceStartMs === undefined) {
      this.#sliceStartMs = nowMs;
      this.#options.afterOthers(() => this.#startSlice());
    }
    if (this.#waiting.length > 0 || nowMs - this.#sliceStartMs > timeSliceMsMax) this.#waiting.push(message);
    else this.#options.handle(message);
  }

  #startSlice(): void {
    this.#sliceStartMs = undefined;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const message of waiting) this.deliver(message);
  }
}
