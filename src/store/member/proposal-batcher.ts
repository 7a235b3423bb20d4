import type { Cancel, Clock } from "#lib/base/index.ts";

const delayMsMax = 250;

/**
 * Holds back deferrable proposals, and submits them together and in order. Consensus turns the proposals of one event
 * loop turn into one log frame and one message, so each member syncs once for the whole batch.
 */
export class ProposalBatcher {
  readonly #clock: Clock;
  readonly #deferred: (() => void)[] = [];
  #cancelTimer: Cancel | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `submit` at the next flush. Later proposals do not extend the wait. */
  defer(submit: () => void): void {
    this.#deferred.push(submit);
    this.#cancelTimer ??= this.#clock.after(delayMsMax, () => this.flush());
  }

  flush(): void {
    for (const submit of this.#deferred) submit();
    this.clear();
  }

  clear(): void {
    this.#deferred.length = 0;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }
}
