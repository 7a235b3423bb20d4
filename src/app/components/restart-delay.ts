/** Decides when a component that has failed starts again. */

/** A component that has run for this time was healthy, so its failure counts as the first one. */
const healthyMs = 60_000;
const secondDelayMs = 1_000;
const delayMsMax = 30_000;

/** Returns the number of failures in a row. `ranMs` is the time between the last start and this failure. */
export function countFailure(failures: number, ranMs: number): number {
  return ranMs >= healthyMs ? 1 : failures + 1;
}

/** The first restart is immediate. Each further one waits twice as long. */
export function restartDelayMs(failures: number): number {
  return failures <= 1 ? 0 : Math.min(secondDelayMs * 2 ** (failures - 2), delayMsMax);
}

const startDelayMsMax = 10_000;

/**
 * A start usually fails at an obstacle such as a port that is taken. It is not repeated at once, because the obstacle is
 * still there. It is repeated often, because an administrator who has removed the obstacle is waiting.
 */
export const startDelayMs = (failures: number): number => Math.min(restartDelayMs(failures + 1), startDelayMsMax);
