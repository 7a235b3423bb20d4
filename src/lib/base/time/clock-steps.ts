import { repeat } from "../concurrency/repeat.ts";
import type { Cancel, Clock } from "../world.ts";

const periodMs = 5_000;
/**
 * Smaller differences do not count as a jump. NTP corrects them gradually, and node clocks may differ by this much
 * anyway.
 */
const stepMsMin = 60_000;

/**
 * Calls `onStep` when the wall clock jumps in either direction or the machine resumes from suspend. Deadlines computed
 * in wall time must then be recomputed.
 */
export function watchClockJumps(clock: Clock, onStep: (stepMs: number) => void): Cancel {
  const difference = (): number => clock.now() - clock.monotonicMs();
  let last = difference();
  return repeat(clock, periodMs, () => {
    const stepMs = difference() - last;
    last += stepMs;
    if (Math.abs(stepMs) >= stepMsMin) onStep(stepMs);
  });
}

/** Reports whether a recorded time is in the future, which means that the clock has been set back since. */
export const isFutureTimestamp = (timeMs: number, nowMs: number): boolean => timeMs >= nowMs + stepMsMin;
