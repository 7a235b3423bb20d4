/** What the kubelet remembers of the last start of each container of a pod. */
import type { Backoff } from "./restart-backoff.ts";

export interface StartFailure {
  /** The container's waiting state shows `reason` and the message. */
  readonly reason: string;
  readonly message: string;
  readonly retryAtMs: number;
  /** `step` says what failed: the pull of the image, the configuration, the creation of the container, or its start. */
  readonly step: "pull" | "configure" | "create" | "start";
}

export interface LastStart {
  /** `backoff` is the delay before the next restart. */
  readonly backoff?: Backoff;
  readonly failure?: StartFailure;
}

export class StartHistory {
  readonly #last = new Map<string, LastStart>();

  get byContainer(): ReadonlyMap<string, LastStart> {
    return this.#last;
  }

  /** The back-off grows only with a container that was created: a failed pull is no crash. */
  record(container: string, backoff: Backoff | undefined, failure: StartFailure | undefined): void {
    const previous = this.#last.get(container)?.backoff;
    const inForce = failure && failure.step !== "start" ? previous : (backoff ?? previous);
    this.#last.set(container, { ...(inForce ? { backoff: inForce } : {}), ...(failure ? { failure } : {}) });
  }

  /** Containers that failed, or failed at this step, are tried again at once. */
  forgetFailures(step?: StartFailure["step"]): void {
    for (const [container, { backoff, failure }] of this.#last) {
      if (failure && (step === undefined || failure.step === step))
        this.#last.set(container, backoff ? { backoff } : {});
    }
  }
}
