/** Remembers the outcome of the last start of each container in a pod. */
import type { Backoff } from "./restart-backoff.ts";

export interface StartFailure {
  /** Shown, with `message`, in the container's waiting state. */
  readonly reason: string;
  readonly message: string;
  readonly retryAtMs: number;
  /** The step that failed. */
  readonly step: "pull" | "configure" | "create" | "start";
}

export interface LastStartAttempt {
  /** The delay before the next restart. */
  readonly backoff?: Backoff;
  readonly failure?: StartFailure;
}

export class StartHistory {
  readonly #last = new Map<string, LastStartAttempt>();

  get byContainer(): ReadonlyMap<string, LastStartAttempt> {
    return this.#last;
  }

  /** The backoff grows only if a container was created, because a failed pull is not a crash. */
  record(container: string, backoff: Backoff | undefined, failure: StartFailure | undefined): void {
    const previous = this.#last.get(container)?.backoff;
    const inForce = failure && failure.step !== "start" ? previous : (backoff ?? previous);
    this.#last.set(container, { ...(inForce ? { backoff: inForce } : {}), ...(failure ? { failure } : {}) });
  }

  /** Clears all failures, or only those at `step`, so that the containers are retried immediately. */
  forgetFailures(step?: StartFailure["step"]): void {
    for (const [container, { backoff, failure }] of this.#last) {
      if (failure && (step === undefined || failure.step === step))
        this.#last.set(container, backoff ? { backoff } : {});
    }
  }
}
