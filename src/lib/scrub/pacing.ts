/** Spreads the reading of large files over time, as a ZFS scrub does. */
import { type Cancel, untilAborted, type World } from "#lib/base/index.ts";

const firstPassDelayMs = 10 * 60_000;
const passPauseMs = 24 * 3_600_000;
/** The fraction of the time in which one scrubber works. A server runs up to four, and all scrubbing may use 0.2% of a core. */
const dutyCycle = 0.000_45;
/** A step that was slow because the machine was busy or suspended must not stop the scrub for days. */
const stepPauseMsMax = passPauseMs;

/**
 * Runs a pass ten minutes from now, and then a day after each pass ends. A failed pass is logged.
 *
 * @param pass must await `rest` after each small step, such as hashing one megabyte. `rest` pauses in proportion to the
 *   duration of the step, and rejects once the scrub is cancelled.
 */
export function repeatScrub({ clock, log }: World, pass: (rest: () => Promise<void>) => Promise<unknown>): Cancel {
  const cancelled = new AbortController();
  const { signal } = cancelled;
  let stepStartMs = 0;
  const pause = async (durationMs: number): Promise<void> => {
    const elapsed = Promise.withResolvers<void>();
    const cancel = clock.after(durationMs, elapsed.resolve);
    await untilAborted(elapsed.promise, signal).finally(cancel);
    stepStartMs = clock.monotonicMs();
  };
  const rest = () => pause(Math.min((clock.monotonicMs() - stepStartMs) / dutyCycle, stepPauseMsMax));

  const run = async (): Promise<void> => {
    for (let delayMs = firstPassDelayMs; !signal.aborted; delayMs = passPauseMs) {
      try {
        await pause(delayMs);
        await pass(rest);
      } catch (error) {
        if (!signal.aborted) log.error("failed to scrub", { error });
      }
    }
  };
  void run();
  return () => cancelled.abort();
}
