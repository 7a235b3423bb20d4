/**
 * Shares the one thread among clients. In each turn of the event loop, a client may use a short time. What it has sent beyond
 * that waits for the next turn, so a flood of requests or handshakes delays other clients by little.
 */

const turnMsMax = 1.5;

export class FairTurns {
  /** The key is the network of a client, and the value is the time that it has used in this turn. */
  readonly #usedMs = new Map<string, number>();
  /** The work of each client is in the order of its arrival. */
  readonly #waiting = new Map<string, Set<() => void>>();
  #isScheduled = false;

  hasTime(client: string): boolean {
    return (this.#usedMs.get(client) ?? 0) < turnMsMax;
  }

  /** Records that the client has used the thread since `startMs`, which is a value of `performance.now()`. */
  charge(client: string, startMs: number): void {
    this.#usedMs.set(client, (this.#usedMs.get(client) ?? 0) + performance.now() - startMs);
    this.#schedule();
  }

  /** Calls `work` once, when the client has time again. */
  defer(client: string, work: () => void): void {
    this.#waiting.set(client, (this.#waiting.get(client) ?? new Set()).add(work));
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(this.#beginTurn);
  }

  readonly #beginTurn = (): void => {
    this.#isScheduled = false;
    this.#usedMs.clear();
    for (const [client, queue] of this.#waiting) {
      for (const work of queue) {
        if (!this.hasTime(client)) break;
        queue.delete(work);
        work();
      }
      if (queue.size === 0) this.#waiting.delete(client);
    }
  };
}
