/** Lets requests with much work yield to the event loop, so that other requests wait for one part of it at most. */
import type { Clock } from "#lib/base/index.ts";

/** Loops over many objects let others work after this time. */
const sliceMs = 10;
/** At most this many requests begin in one turn of the event loop. A pod costs about 2 ms. */
const requestsPerTurn = 4;
/** Work on this many bytes takes less than a millisecond, so the clock is not read more often. */
const clockBytes = 16 * 1024;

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
