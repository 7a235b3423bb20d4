/** Tracks the servers whose last review failed, so that `agent status` can report them. */
import type { ComponentProblem } from "#api/problems/index.ts";
import { type Clock, errorMessage } from "#lib/base/index.ts";
import type { SendReview } from "./review-server.ts";

/**
 * Failures older than this are not reported. A webhook server is called only on demand, so an old failure says nothing
 * about its current state.
 */
const failureAgeMsMax = 5 * 60_000;

export class AuthWebhookFailures {
  readonly #clock: Clock;
  /** Keyed by the server's configured URL. */
  readonly #failures = new Map<string, { readonly cause: string; readonly atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Wraps `send` to record its outcome. */
  observe(send: SendReview): SendReview {
    return async (server, review, timeouts) => {
      try {
        const answer = await send(server, review, timeouts);
        this.#failures.delete(server.url);
        return answer;
      } catch (error) {
        this.#failures.set(server.url, { cause: errorMessage(error), atMs: this.#clock.monotonicMs() });
        throw error;
      }
    };
  }

  problems(): readonly ComponentProblem[] {
    return [...this.#failures]
      .filter(([, { atMs }]) => this.#clock.monotonicMs() - atMs < failureAgeMsMax)
      .map(([url, { cause }]) => ({
        code: "AuthProviderUnavailable",
        detail: `The webhook ${url} does not answer: ${cause}`,
        remedy: "Start that server, or remove it from the configuration.",
      }));
  }
}
