/**
 * Aligns periodic work, so that it shares a wakeup or a journal commit with other periodic work
 * (docs/internals/performance.md#periodic-work). Pure.
 */
import type { Clock } from "../world.ts";

/** A timer may fire this long before the time that it was aligned to, because clocks round and drift. */
const toleranceMs = 5;
const tickMs = 1_000;
const slackShare = 0.1;

/** Returns the time until the next multiple of `periodMs`. A multiple that is about to be reached counts as past. */
export function untilNextPeriodMs(nowMs: number, periodMs: number): number {
  return periodMs + toleranceMs - ((nowMs + toleranceMs) % periodMs);
}

/**
 * Shortens a periodic timer's delay by up to a tenth, so that within ten rounds it fires on whole seconds of
 * uptime. Never lengthens the delay, and leaves it unchanged unless it is a multiple or a divisor of a second.
 */
export function coalescedDelayMs(clock: Pick<Clock, "uptimeMs">, delayMs: number): number {
  const stepMs = Math.min(delayMs, tickMs);
  if (!clock.uptimeMs || delayMs % stepMs !== 0 || tickMs % stepMs !== 0) return delayMs;
  const lateMs = Math.max(0, stepMs - untilNextPeriodMs(clock.uptimeMs(), stepMs));
  return delayMs - Math.floor(Math.min(lateMs, delayMs * slackShare));
}
