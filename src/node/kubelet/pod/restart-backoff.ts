/**
 * Restart backoff (CrashLoopBackOff). The first restart is immediate. The delay then starts at 10 s and doubles up to 5
 * minutes. Failed image pulls use the same delays.
 */
import { exactBackoffMs, isFutureTimestamp } from "#lib/base/index.ts";

export interface Backoff {
  readonly delayMs: number;
  /** When this delay was set. */
  readonly sinceMs: number;
}

const initialMs = 10_000;
const maxMs = 300_000;
/** The backoff resets after a container has run for this long. */
const resetMs = 2 * maxMs;

/** Returns the remaining delay after a failure at `failedAtMs`, or undefined if the next attempt is due. */
export function remainingBackoffMs(
  backoff: Backoff | undefined,
  failedAtMs: number,
  nowMs: number,
): number | undefined {
  if (!backoff || failedAtMs - backoff.sinceMs > resetMs || isFutureTimestamp(failedAtMs, nowMs)) return undefined;
  const remaining = failedAtMs + backoff.delayMs - nowMs;
  return remaining > 0 ? remaining : undefined;
}

export function nextBackoff(backoff: Backoff | undefined, failedAtMs: number): Backoff {
  if (!backoff || failedAtMs - backoff.sinceMs > resetMs) return { delayMs: initialMs, sinceMs: failedAtMs };
  return { delayMs: exactBackoffMs({ initialMs: backoff.delayMs, maxMs }, 1), sinceMs: failedAtMs };
}

/** Backoff of a failing call to the runtime or the API. */
export const failedCallBackoff = { initialMs: 100, maxMs: 10_000 } as const;

export interface ExitedContainerRun {
  readonly attempt: number;
  readonly startedAtMs: number;
  readonly finishedAtMs: number;
}

export type RestartDecision =
  | { readonly type: "wait"; readonly delayMs: number; readonly untilMs: number }
  /** `backoff` applies to the next run. */
  | { readonly type: "restart"; readonly backoff: Backoff };

/**
 * Decides whether a container restarts now. `backoff` comes from its last start, and is undefined after a kubelet
 * restart. `delayMsMax` caps the delay (KEP-5593).
 */
export function decideRestart(
  run: ExitedContainerRun,
  backoff: Backoff | undefined,
  nowMs: number,
  delayMsMax = maxMs,
): RestartDecision {
  const known = backoff ?? backoffFromAttempts(run);
  const inForce = known && { ...known, delayMs: Math.min(known.delayMs, delayMsMax) };
  const remainingMs = remainingBackoffMs(inForce, run.finishedAtMs, nowMs);
  if (remainingMs === undefined)
    return { type: "restart", backoff: { ...nextBackoff(inForce, run.finishedAtMs), sinceMs: nowMs } };
  return { type: "wait", delayMs: inForce!.delayMs, untilMs: nowMs + remainingMs };
}

/** Reconstructs the backoff from the attempt count. */
function backoffFromAttempts({ attempt, startedAtMs, finishedAtMs }: ExitedContainerRun): Backoff | undefined {
  if (attempt === 0 || finishedAtMs - startedAtMs > resetMs) return undefined;
  return { delayMs: exactBackoffMs({ initialMs, maxMs }, attempt - 1), sinceMs: startedAtMs };
}
