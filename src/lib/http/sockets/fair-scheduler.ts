/**
 * Fair scheduling of the thread among clients. Each client gets a short time slice per event loop turn, and its
 * remaining input waits for the next turn. A flood of requests or handshakes therefore barely delays other clients. In
 * addition, all unauthenticated clients together share one budget per turn, so a flood from many addresses gets no more
 * time than a flood from two addresses. A turn's total is limited too. Otherwise, thousands of clients that retry at once
 * would make turns last for seconds, and the requests in flight, which need several turns, would hardly advance.
 */

const turnMsMax = 1.5;
const unauthenticatedTurnMsMax = 2 * turnMsMax;
const totalTurnMsMax = 10;
/** More than a handshake costs, so that the budget grows while handshakes keep succeeding. */
const creditMs = { perAuthentication: 3, max: 20 };
const unauthenticatedPrefix = "unauthenticated ";

/** Returns the scheduling key for this network's unauthenticated connections. */
export const unauthenticatedClient = (network: string): string => unauthenticatedPrefix + network;

class FairTurns {
  /** The client whose work is running, or "" if none. */
  current = "";
  /** Time used in this turn, by client network. */
  readonly #usedMs = new Map<string, number>();
  /** Each client's deferred work, in arrival order. */
  readonly #waiting = new Map<string, Set<() => void>>();
  #unauthenticatedMs = 0;
  #totalMs = 0;
  #creditMs = 0;
  #isScheduled = false;

  hasTime(client: string): boolean {
    if (this.#totalMs >= totalTurnMsMax) return false;
    if (this.#unauthenticatedMs >= unauthenticatedTurnMsMax && client.startsWith(unauthenticatedPrefix)) return false;
    return (this.#usedMs.get(client) ?? 0) < turnMsMax;
  }

  /** Runs `work` immediately and charges the client for its duration, plus `laterMs` for follow-up work. */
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
    this.#totalMs += ms;
    if (client.startsWith(unauthenticatedPrefix)) this.#unauthenticatedMs += ms;
    this.#schedule();
  }

  /**
   * Records that a connection has authenticated, which raises the shared budgets of the next turn. Thousands of reconnecting
   * nodes thus get more time for their handshakes than a flood without credentials does.
   */
  creditAuthentication(): void {
    this.#creditMs = Math.min(creditMs.max, this.#creditMs + creditMs.perAuthentication);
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
    this.#unauthenticatedMs = this.#totalMs = -this.#creditMs;
    this.#creditMs = 0;
    for (const [client, queue] of [...this.#waiting]) {
      if (this.#totalMs >= totalTurnMsMax) break;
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
export const fairScheduler = new FairTurns();
