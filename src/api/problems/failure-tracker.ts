import { type Clock, errorMessage } from "#lib/base/index.ts";
import type { ComponentProblem } from "./component-definitions.ts";

/** Longer than a leader election or a restart of a subprocess. */
const toleratedMs = 60_000;

/** Reports an operation that is retried in the background, once its attempts have been failing for a minute. */
export class FailureTracker {
  readonly #clock: Clock;
  readonly #operation: string;
  #failingSinceMs: number | undefined;
  #problem: ComponentProblem | undefined;

  /** `operation` completes the phrase "failed to". */
  constructor(clock: Clock, operation: string) {
    this.#clock = clock;
    this.#operation = operation;
  }

  get problem(): ComponentProblem | undefined {
    return this.#problem;
  }

  /** Records the outcome of one attempt, and passes it on. */
  async track<Result>(attempt: Promise<Result>): Promise<Result> {
    try {
      const result = await attempt;
      this.clear();
      return result;
    } catch (error) {
      const nowMs = this.#clock.monotonicMs();
      this.#failingSinceMs ??= nowMs;
      if (nowMs - this.#failingSinceMs >= toleratedMs)
        this.#problem = { code: "ComponentUnhealthy", detail: `failed to ${this.#operation}: ${errorMessage(error)}` };
      throw error;
    }
  }

  /** Call this when the operation is no longer needed. */
  clear(): void {
    this.#failingSinceMs = undefined;
    this.#problem = undefined;
  }
}
