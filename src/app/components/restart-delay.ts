/** Restart backoff for failed components. */
import { backoffMs, type Random } from "#lib/base/index.ts";

/** Running for this long resets the failure count. */
const healthyMs = 60_000;
const restartBackoff = { initialMs: 1_000, maxMs: 30_000 };

/** Returns the new number of consecutive failures. `ranMs` is the time from the last start to this failure. */
export function nextFailureCount(failures: number, ranMs: number): number {
  return ranMs >= healthyMs ? 1 : failures + 1;
}

/** The first restart is immediate. Further restarts back off. */
export function restartDelayMs(failures: number, random: Pick<Random, "float">): number {
  return failures <= 1 ? 0 : backoffMs(restartBackoff, failures - 2, random);
}

const startBackoff = { initialMs: 1_000, maxMs: 10_000 };

/**
 * Returns the delay before retrying a failed start. The usual cause, such as a port in use, does not go away by itself,
 * so there is no immediate retry. The maximum delay is short, so that an administrator who has fixed the cause does not
 * wait long.
 */
export const startDelayMs = (failures: number, random: Random): number => backoffMs(startBackoff, failures - 1, random);
