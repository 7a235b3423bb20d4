/** Decides when a release that makes no progress ends. Pure. */
import type { ReleaseRequest } from "../api/index.ts";

export interface Waiting {
  readonly idleMs: number;
  /** A task, such as a migration, is silent for as long as it takes, and ending it may do harm. */
  readonly isTaskRunning: boolean;
  /** Everything has started, and no client waits for the outcome. */
  readonly isDetached: boolean;
  /** The requests that wait for this one. */
  readonly successors: readonly Pick<ReleaseRequest["spec"], "action">[];
}

const minuteMs = 60_000;

export function verdictOf({
  idleMs,
  isTaskRunning,
  isDetached,
  successors,
}: Waiting): "superseded" | "stuck" | undefined {
  const isUrgent = isDetached || successors.some(({ action }) => action === "Rollback");
  const patienceMs = isTaskRunning ? 15 * minuteMs : isUrgent ? 10_000 : 2 * minuteMs;
  if (successors.length > 0 && idleMs > patienceMs) return "superseded";
  return idleMs > (isTaskRunning ? 12 * 60 : 30) * minuteMs ? "stuck" : undefined;
}
