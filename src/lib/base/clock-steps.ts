import { repeat } from "./repeat.ts";
import type { Cancel, Clock } from "./world.ts";

const periodMs = 5_000;
/** Time servers correct smaller differences by and by, and the clocks of nodes may differ as much. */
const stepMsMin = 60_000;

/**
 * Calls `onStep` when the wall clock was set, forward or back, and when the machine was suspended. What has computed a
 * moment in wall time before, has to compute it again.
 */
export function followClockSteps(clock: Clock, onStep: (stepMs: number) => void): Cancel {
  const difference = (): number => clock.now() - clock.monotonicMs();
  let last = difference();
  return repeat(clock, periodMs, () => {
    const stepMs = difference() - last;
    last += stepMs;
    if (Math.abs(stepMs) >= stepMsMin) onStep(stepMs);
  });
}

/** Returns whether a time that was recorded lies ahead because the clock was set back since. */
export const isFromFuture = (timeMs: number, nowMs: number): boolean => timeMs >= nowMs + stepMsMin;
