/** Lets requests with much work yield to the event loop, so that other requests wait for one part of it at most. */
import type { Clock } from "#lib/base/index.ts";

/** Loops over many objects let others work after this time. */
const sliceMs = 10;
/** At most this many requests begin in one turn of the event loop. A pod costs about 2 ms. */
const requestsPerTurn = 4;
/** Work on this many bytes takes less than a millisecond, so the clock is not read more often. */
const clockBytes = 16 * 1024;

/** To wake a watcher and to write to its connection takes about a third of this time. */
const gapMsPerWatcher = 0.15;
const gapMs = { min: 2, max: 20 };

/** `bytes` is the size of the next object. */
export type Pause = (bytes: number) => Promise<void> | undefined;

export class EventLoop {
  readonly #clock: Clock;
  #last: Promise<void> = Promise.resolve();
  /** `#current` holds what has happened in this turn, if anything has. */
  #current: { readonly startMs: number; requests: number } | undefined;
  /** `#waiting` holds the requests that wait for a later turn, oldest first. */
  readonly #waiting: (() => void)[] = [];
  /** This Pause is shared by all watches, because one event can go to many. */
  readonly pauseDelivery: Pause;

  /** These watchers of other processes have events. The next round of deliveries wakes them. */
  #watchers: (() => void)[] = [];
  #nextRoundAtMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.pauseDelivery = this.pauses();
  }

  /** Begins the work of one request. Returns a promise to wait for if enough requests have begun in this turn. */
  begin(): Promise<void> | undefined {
    const turn = this.#turn();
    if (turn.requests < requestsPerTurn) {
      turn.requests++;
      return undefined;
    }
    return new Promise((resolve) => void this.#waiting.push(resolve));
  }

  /**
   * Calls `wake` after the present work, together with that of other watchers. After a round with many watchers, the next one
   * waits some milliseconds. So a single event is not delayed, and a storm of events reaches each connection in few writes.
   */
  readonly wakeWatcher = (wake: () => void): void => {
    if (this.#watchers.push(wake) > 1) return;
    const waitMs = this.#nextRoundAtMs - this.#clock.monotonicMs();
    if (waitMs > 0) this.#clock.after(waitMs, this.#wakeWatchers);
    else queueMicrotask(this.#wakeWatchers);
  };

  readonly #wakeWatchers = (): void => {
    const watchers = this.#watchers;
    this.#watchers = [];
    const waitMs = Math.min(gapMs.max, watchers.length * gapMsPerWatcher);
    if (waitMs >= gapMs.min) this.#nextRoundAtMs = this.#clock.monotonicMs() + waitMs;
    for (const wake of watchers) wake();
  };

  /** Resolves in a turn of the event loop that no other caller has. */
  yield(): Promise<void> {
    const next = () => new Promise<void>((resolve) => void this.#clock.after(0, resolve));
    return (this.#last = this.#last.then(next));
  }

  /**
   * Returns a function that a loop over many objects calls before each. It returns a promise to wait for when the loop
   * has held the thread for some time.
   */
  pauses(): Pause {
    // Loops that begin in the same turn share its time.
    let { startMs } = this.#turn();
    let unseenBytes = 0;
    return (bytes) => {
      unseenBytes += bytes;
      if (unseenBytes < clockBytes) return undefined;
      unseenBytes = 0;
      if (this.#clock.monotonicMs() - startMs < sliceMs) return undefined;
      return this.yield().then(() => void (startMs = this.#clock.monotonicMs()));
    };
  }

  #turn(): { readonly startMs: number; requests: number } {
    if (this.#current === undefined) {
      this.#current = { startMs: this.#clock.monotonicMs(), requests: 0 };
      this.#clock.after(0, () => this.#end());
    }
    return this.#current;
  }

  /** Requests that have waited begin before new ones. */
  #end(): void {
    this.#current = undefined;
    if (this.#waiting.length === 0) return;
    const next = this.#waiting.splice(0, requestsPerTurn);
    this.#turn().requests = next.length;
    for (const resolve of next) resolve();
  }
}
