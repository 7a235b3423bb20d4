import { isReason } from "#api/index.ts";
import { errorMessage, sleep, raceTimeout } from "#lib/base/index.ts";
import { UsageError } from "../errors.ts";
import type { Io } from "../terminal/io.ts";
import { withProgress } from "../terminal/progress.ts";

export interface AwaitResultOptions<State> {
  readonly activity: string;
  readonly read: () => Promise<State>;
  /** Describes what is still missing, or returns undefined when the result is there. */
  readonly pendingOf: (state: State) => string | undefined;
  /** How long the description may stay the same. */
  readonly stallMsMax: number;
  /** What the user can do after a timeout. */
  readonly advice: string;
}

const pollMs = 500;

/**
 * Polls until the cluster has completed a change, and returns the final state. Failed reads are retried, because
 * servers may restart meanwhile.
 *
 * @throws UsageError with the last known state if there is no progress for `stallMsMax`
 */
export function awaitResult<State>(io: Io, awaited: AwaitResultOptions<State>): Promise<State> {
  const { activity, read, pendingOf, stallMsMax, advice } = awaited;
  const { clock } = io;
  return withProgress(io, activity, async ({ update }) => {
    let last = { pending: "the state is unknown", sinceMs: clock.monotonicMs() };
    for (; ; await sleep(clock, pollMs)) {
      io.signal.throwIfAborted();
      const result = read().then(
        (state) => ({ state }),
        (error: unknown) => ({ error }),
      );
      const outcome = await raceTimeout(clock, stallMsMax, { result, late: { error: "no response" } });
      if ("state" in outcome) {
        const pending = pendingOf(outcome.state);
        if (pending === undefined) return outcome.state;
        if (pending !== last.pending) last = { pending, sinceMs: clock.monotonicMs() };
        update(`${activity}: ${pending}`);
      } else if (isReason(outcome.error, "Forbidden")) throw outcome.error;
      if (clock.monotonicMs() - last.sinceMs < stallMsMax) continue;
      const failure = "error" in outcome ? `\nThe last check failed: ${errorMessage(outcome.error)}` : "";
      throw new UsageError(`timed out ${activity}: ${last.pending}${failure}\n${advice}`);
    }
  });
}
