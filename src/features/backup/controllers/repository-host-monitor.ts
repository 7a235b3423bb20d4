/** Detects that a repository host is lost, so that restic can be stopped. Each restic run would otherwise wait for minutes. */
import type { Clock } from "#lib/base/index.ts";

/** Enough for an agent to restart. */
export const unreachableMsMax = 60_000;

/** Judges one location on a node by the outcomes of the requests that grant access to it. */
export class RepositoryHostMonitor {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #removed = new AbortController();
  #silent = new AbortController();
  #lastSuccessMs: number;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
    this.#lastSuccessMs = clock.monotonicMs();
  }

  /** Aborts when the host is no longer in the cluster. */
  get removed(): AbortSignal {
    return this.#removed.signal;
  }

  /** Aborts when the host is removed, or has been silent for too long. A silent host that returns gets a new signal. */
  get lost(): AbortSignal {
    return AbortSignal.any([this.#removed.signal, this.#silent.signal]);
  }

  recordSuccess(): void {
    this.#lastSuccessMs = this.#clock.monotonicMs();
    if (this.#silent.signal.aborted) this.#silent = new AbortController();
  }

  recordFailure(message: string): void {
    if (this.#clock.monotonicMs() - this.#lastSuccessMs > unreachableMsMax) this.#silent.abort(new Error(message));
  }

  recordRemoval(nodeName: string): void {
    this.#removed.abort(new Error(`the repository host ${nodeName} is no longer in the cluster`));
  }
}
