/** The delay before a Job replaces failed pods: 10 s, 20 s, … up to 10 minutes. Pure. */
import type { Job } from "#api/types/batch.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { exactBackoffMs, isFutureTimestamp } from "#lib/base/index.ts";
import { previousAttemptCountOf, finishedAtMs, isPodFailed, isPodSucceeded, hasTrackingFinalizer } from "./job-pod.ts";

const backoff = { initialMs: 10_000, maxMs: 10 * 60_000 };
/** Further failures do not lengthen the delay. */
const failuresKeptMax = 7;

/** The times of the failures since the last success, by pod UID. They outlast the pods, which an eviction deletes. */
export type RecentFailures = ReadonlyMap<string, number>;

export function recentFailuresOf(job: Job, pods: readonly Pod[], known: RecentFailures | undefined): RecentFailures {
  const failures = new Map(known);
  let successMs = 0;
  for (const pod of pods) {
    const { uid = "", deletionTimestamp } = pod.metadata;
    // Such a pod is either known already, or the controller deleted it as surplus.
    if (deletionTimestamp && !hasTrackingFinalizer(pod)) continue;
    if (isPodSucceeded(pod)) successMs = Math.max(successMs, finishedAtMs(pod));
    else if (isPodFailed(job, pod)) failures.set(uid, finishedAtMs(pod));
  }
  const recent = [...failures].filter(([, atMs]) => atMs >= successMs);
  return new Map(recent.sort(([, a], [, b]) => b - a).slice(0, failuresKeptMax));
}

/** Returns the remaining delay for the whole Job. */
export const jobBackoffMs = (failures: RecentFailures, nowMs: number): number =>
  failures.size === 0
    ? 0
    : remainingMs({ retries: failures.size - 1, failedMs: Math.max(...failures.values()), nowMs });

/** Returns the remaining delay for the failed pod's index, in a Job with `backoffLimitPerIndex`. */
export const indexBackoffMs = (failed: Pod, nowMs: number): number =>
  remainingMs({ retries: previousAttemptCountOf(failed), failedMs: finishedAtMs(failed), nowMs });

function remainingMs({ retries, failedMs, nowMs }: Record<"retries" | "failedMs" | "nowMs", number>): number {
  return isFutureTimestamp(failedMs, nowMs) ? 0 : Math.max(0, failedMs + exactBackoffMs(backoff, retries) - nowMs);
}
