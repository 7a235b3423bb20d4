import type { Clock } from "#lib/base/index.ts";

const hourMs = 3_600_000;

/**
 * Returns a function that tells how long to wait before erasing something that expires at a wall time, or 0.
 *
 * What is long overdue was either missed while the cluster was off, or the clock is ahead. Controllers restart when the
 * clock jumps, and then wait an hour per overdue day, up to a day, so that someone can correct it.
 */
export function createExpiryTimer(clock: Clock): (expiryMs: number) => number {
  const startMs = clock.monotonicMs();
  return (expiryMs) => {
    const overdueMs = clock.now() - expiryMs;
    const pauseMs = overdueMs > hourMs ? Math.min(overdueMs / 24, 24 * hourMs) : 0;
    const leftMs = Math.max(0, -overdueMs, startMs + pauseMs - clock.monotonicMs());
    // Timers cannot wait for a year.
    return Math.min(leftMs, 24 * hourMs);
  };
}
