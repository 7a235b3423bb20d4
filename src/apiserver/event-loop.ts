/** Makes expensive requests yield to the event loop, so that other requests wait for at most one time slice. */
import type { Clock } from "#lib/base/index.ts";

/** Loops over many objects yield after this long. */
const sliceMs = 10;
/**
 * Number of requests that start per event loop turn. A request can cost 15 ms, but most cost 0.3 ms. All writes in a
 * turn share one disk sync and one socket write, so large turns serve a burst of cheap requests 25% faster.
 */
const requestsPerTurn = { min: 2, max: 16 };
/** Bytes processed between clock reads. This much work takes less than a millisecond. */
const clockBytes = 16 * 1024;

/**
 * Delay between watch delivery rounds, per watcher in the previous round. Waking a watcher and writing to its
 * connection takes about a third of this time.
 */
const gapMsPerWatcher = 0.15;
const gapMs = { min: 2, max: 20 };

/** `bytes` is the size of the next object. */
export type YieldIfDue = (bytes: number) => Promise<void> | undefined;

/** Each user may start one `urgent` request even in a full turn. A `light` request counts as a fraction of one. */
export type RequestClass = "normal" | "urgent" | "light";
const lightWeight = 1 / 8;

export class EventLoop {
  readonly #clock: Clock;
  #last: Promise<void> = Promise.resolve();
  /** State of the current turn, or undefined if nothing has happened in it. */
  #current: { readonly startMs: number; requests: number } | undefined;
  #requestsMax = requestsPerTurn.min;
  /** Each user's requests that are waiting for a later turn, oldest first. The first user in the map is served next. */
  readonly #waiting = new Map<string, { readonly weight: number; readonly start: () => void }[]>();
  /** The users who have started an urgent request in this turn. */
  readonly #urgentUsers = new Set<string>();
  /** Shared by all watches, because one event can go to many of them. */
  readonly pauseDelivery: YieldIfDue;

  /** Out-of-process watchers with pending events. The next delivery round wakes them. */
  #watchers: (() => void)[] = [];
  #nextRoundAtMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.pauseDelivery = this.pauses();
  }

  /** Starts a request. Returns a promise to await if this turn is already full. */
  begin(username: string, requestClass: RequestClass = "normal"): Promise<void> | undefined {
    const turn = this.#turn();
    if (requestClass === "urgent" && !this.#urgentUsers.has(username)) {
      this.#urgentUsers.add(username);
      return undefined;
    }
    const weight = requestClass === "light" ? lightWeight : 1;
    if (turn.requests < this.#requestsMax) {
      turn.requests += weight;
      return undefined;
    }
    return new Promise((start) => void this.#waiting.getOrInsertComputed(username, () => []).push({ weight, start }));
  }

  /**
   * Calls `wake` after the current work, batched with other watchers. After a round with many watchers, the next round
   * waits a few milliseconds. A single event is thus not delayed, and a burst of events reaches each connection in few
   * writes.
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

  /** Resolves in a later event loop turn, a different one for each caller. */
  yield(): Promise<void> {
    const next = () => new Promise<void>((resolve) => void this.#clock.after(0, resolve));
    return (this.#last = this.#last.then(next));
  }

  /**
   * Returns a function for a long loop to call before each object. It returns a promise to await once the loop has used
   * up its time slice.
   */
  pauses(): YieldIfDue {
    // Loops that start in the same turn share its time slice.
    let { startMs } = this.#turn();
    let unseenBytes = 0;
    return (bytes) => {
      unseenBytes += bytes;
      if (unseenBytes < clockBytes) return undefined;
      unseenBytes = 0;
      if (this.#clock.monotonicMs() - startMs < sliceMs) return undefined;
      return this.yield().then(() => {
        startMs = this.#clock.monotonicMs();
      });
    };
  }

  #turn(): { readonly startMs: number; requests: number } {
    if (this.#current === undefined) {
      this.#current = { startMs: this.#clock.monotonicMs(), requests: 0 };
      this.#clock.after(0, () => this.#end());
    }
    return this.#current;
  }

  /**
   * Ends the turn. Waiting requests start before new ones. The next turn grows if this one was full and short, or if many
   * users are waiting.
   */
  #end(): void {
    const { startMs, requests } = this.#current!;
    this.#current = undefined;
    this.#urgentUsers.clear();
    const fitting = Math.floor((requests * sliceMs) / Math.max(1, this.#clock.monotonicMs() - startMs));
    // Other work can make every turn long. Thousands of nodes would then share the minimum, and their Leases would expire.
    const forWaitingUsers = Math.floor(this.#waiting.size / 2);
    const wanted = Math.max(Math.min(fitting, 2 * requests), forWaitingUsers);
    this.#requestsMax = Math.max(requestsPerTurn.min, Math.min(wanted, requestsPerTurn.max));
    // Round-robin over users. A user who has more waiting requests moves to the end of the map, where this loop visits
    // that user again.
    for (const [username, queue] of this.#waiting) {
      const turn = this.#turn();
      if (turn.requests >= this.#requestsMax) return;
      const { weight, start } = queue.shift()!;
      turn.requests += weight;
      start();
      this.#waiting.delete(username);
      if (queue.length > 0) this.#waiting.set(username, queue);
    }
  }
}
