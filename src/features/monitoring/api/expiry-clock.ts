import type { Clock } from "#lib/base/index.ts";

const toleranceMs = 3_600_000;
const distrustMs = 24 * 3_600_000;

/**
 * Returns a function that tells the time by which history expires. It follows a large step of the wall clock only after
 * a day, so that a clock that is briefly wrong erases nothing.
 */
export function createExpiryClock(clock: Pick<Clock, "now" | "monotonicMs">): () => number {
  let timeMs = clock.now();
  let readMs = clock.monotonicMs();
  let steppedMs = 0;
  return () => {
    const elapsedMs = clock.monotonicMs() - readMs;
    readMs += elapsedMs;
    timeMs += elapsedMs;
    const isStepped = Math.abs(clock.now() - timeMs) > toleranceMs;
    steppedMs = isStepped ? steppedMs + elapsedMs : 0;
    if (!isStepped || steppedMs > distrustMs) timeMs = clock.now();
    return Math.min(clock.now(), timeMs);
  };
}
