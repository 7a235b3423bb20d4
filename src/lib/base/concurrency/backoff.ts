/** Exponential backoff. The caller counts the failures and waits. */
import type { Random } from "../world.ts";

export interface Backoff {
  readonly initialMs: number;
  readonly maxMs: number;
  /** Multiplier applied to each successive delay. Defaults to 2. */
  readonly factor?: number;
}

/**
 * Returns the delay before a retry, in milliseconds. It is random between half of `exactBackoffMs` and all of it, so that
 * clients which failed together do not retry together.
 *
 * @param retries the number of retries so far, which is 0 after the first failure
 */
export function backoffMs(backoff: Backoff, retries: number, random: Pick<Random, "float">): number {
  return exactBackoffMs(backoff, retries) * (0.5 + random.float() / 2);
}

/** Returns the delay without jitter. Use it only where upstream defines the delays, or where jitter would not spread any load. */
export function exactBackoffMs({ initialMs, maxMs, factor = 2 }: Backoff, retries: number): number {
  return Math.min(maxMs, initialMs * factor ** Math.max(0, retries));
}

/**
 * Returns the delay before the next poll for something that may never happen. It prolongs a wait by at most 5% or 15 s,
 * and allows about 150 polls in the first ten minutes if `minMs` is at least 50.
 */
export const pollDelayMs = (minMs: number, waitedMs: number): number =>
  Math.max(minMs, Math.min(waitedMs / 20, 15_000));
