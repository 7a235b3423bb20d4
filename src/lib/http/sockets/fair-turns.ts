/**
 * Shares the one thread among clients. In each turn of the event loop, a client may use a short time. What it has sent beyond
 * that waits for the next turn, so a flood of requests or handshakes delays other clients by little. Unauthenticated
 * clients also share one budget for each turn, so a flood from many addresses gets no more time than one from two.
 */

const turnMsMax = 1.5;
const unauthenticatedTurnMsMax = 2 * turnMsMax;
const unauthenticatedPrefix = "unauthenticated ";

/** Returns the key of the connections from this network that have shown no valid credentials. */
export const unauthenticatedClient = (network: string): string => unauthenticatedPrefix + network;

class FairTurns {
  /** The thread works for this client now. The text is empty between such work. */
  current = "";
  /** The key is the network of a client, and the value is the time that it has used in this turn. */
  readonly #usedMs = new Map<string, number>();
  /** The work of each client is in the order of its arrival. */
  readonly #waiting = new Map<string, Set<() => void>>();
  #unauthenticatedMs = 0;
  #isScheduled = false;

  hasTime(client: string): boolean {
    if (this.#unauthenticatedMs >= unauthenticatedTurnMsMax && client.startsWith(unauthenticatedPrefix)) return false;
    return (this.#usedMs.get(client) ?? 0) < turnMsMax;
  }

  /** Calls `work` at once, and charges the client for its time, and for `laterMs` of work that will follow from it. */
  charge<T>(client: string, work: () => T, laterMs = 0): T {
    const startMs = performance.now();
    this.current = client;
    const result = work();
    this.current = "";
    this.chargeMs(client, performance.now() - startMs + laterMs);
    return result;
  }

  /** Charges the client for work that cannot be measured. */
  chargeMs(client: string, ms: number): void {
    this.#usedMs.set(client, (this.#usedMs.get(client) ?? 0) + ms);
    if (client.startsWith(unauthenticatedPrefix)) this.#unauthenticatedMs += ms;
    this.#schedule();
  }

  /** Calls `work` once, when the client has time again. */
  defer(client: string, work: () => void): void {
    this.#waiting.set(client, (this.#waiting.get(client) ?? new Set()).add(work));
    this.#schedule();
  }

  /** Like `charge`, but `work` waits until the client has time. */
  run(client: string, work: () => void, laterMs = 0): void {
    if (this.hasTime(client)) this.charge(client, work, laterMs);
    else this.defer(client, () => this.charge(client, work, laterMs));
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(this.#beginTurn);
  }

  readonly #beginTurn = (): void => {
    this.#isScheduled = false;
    this.#usedMs.clear();
    this.#unauthenticatedMs = 0;
    for (const [client, queue] of [...this.#waiting]) {
      if (!this.hasTime(client)) continue;
      for (const work of queue) {
        if (!this.hasTime(client)) break;
        queue.delete(work);
        work();
      }
      // A client that was served moves to the end, so the shared budget reaches every client in turn.
      this.#waiting.delete(client);
      if (queue.size > 0) this.#waiting.set(client, queue);
    }
  };
}

/** All sockets of a thread share its time. */
export const turns = new FairTurns();
