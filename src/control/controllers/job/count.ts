/**
 * Counts each Job pod exactly once, even though pods can be deleted at any time (KEP-2307). Pure.
 *
 * ```
 * finished ──► listed in status.uncountedTerminatedPods ──► finalizer removed ──► counted in status.failed|succeeded
 * ```
 *
 * Each step starts only after the previous one is persisted, so a crash neither loses a pod nor counts it twice. An
 * indexed Job's successes do not need the list, because `completedIndexes` is a set.
 */
import { formatIndexes, readIndexes } from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { isPodActive } from "../shared/pods.ts";
import { applyFailurePolicy, type FailurePolicyResult } from "./failure-policy.ts";
import {
  previousAttemptCountOf,
  indexFailureCountOf,
  isPodFailed,
  isPodSucceeded,
  completionIndexOf,
  isIndexedJob,
  hasTrackingFinalizer,
} from "./job-pod.ts";

/** Maximum UIDs per uncounted list, to bound the object size. */
const uncountedMax = 500;

export interface JobPodCounts {
  /** `succeeded` and `failed` include pods that are still in `uncountedTerminatedPods`. */
  readonly succeeded: number;
  readonly failed: number;
  readonly completedIndexes: ReadonlySet<number>;
  readonly failedIndexes: ReadonlySet<number>;
  /** The counts as stored in the Job status, which exclude the pods in `uncountedTerminatedPods`. */
  readonly status: {
    readonly succeeded?: number;
    readonly failed?: number;
    readonly completedIndexes?: string;
    readonly failedIndexes?: string;
    readonly uncountedTerminatedPods: { readonly succeeded?: string[]; readonly failed?: string[] };
  };
  /** Pods whose finalizer can be removed, because the stored status accounts for them. */
  readonly untrack: readonly Pod[];
  /**
   * With `backoffLimitPerIndex`, the last failed pod of each index that will be retried. The pod stores the index's
   * failure count, so it keeps its finalizer until a replacement has inherited the count.
   */
  readonly awaitingRetry: ReadonlyMap<number, Pod>;
  /** True while some pods are uncounted, which keeps the Job from finishing. */
  readonly isOpen: boolean;
  /** Set if a podFailurePolicy rule fails the whole Job. */
  readonly jobFailure: FailurePolicyResult | undefined;
}

/** Pods that are still running count as failures if the `outcome` is Failed, and not at all if it is Complete. */
export function countPods(job: Job, pods: readonly Pod[], outcome: "Complete" | "Failed" | undefined): JobPodCounts {
  const { status = {}, spec } = job;
  const completions = spec?.completions ?? 0;
  const indexed = isIndexedJob(job);
  const stored = status.uncountedTerminatedPods ?? {};
  const tracked = new Map(pods.filter(hasTrackingFinalizer).map((pod) => [pod.metadata.uid, pod]));
  const storedIndexes = indexed ? readIndexes(status.completedIndexes, completions) : new Set<number>();
  const completedIndexes = new Set(storedIndexes);
  const failedIndexes = readIndexes(status.failedIndexes, completions);

  // A pod listed in `uncountedTerminatedPods` moves into the counters once it has lost its finalizer or no longer
  // exists.
  const listed = {
    succeeded: (stored.succeeded ?? []).filter((uid) => tracked.has(uid)),
    failed: (stored.failed ?? []).filter((uid) => tracked.has(uid)),
  };
  const settled = {
    succeeded: (status.succeeded ?? 0) + (stored.succeeded ?? []).length - listed.succeeded.length,
    failed: (status.failed ?? 0) + (stored.failed ?? []).length - listed.failed.length,
  };
  const known = new Set([...listed.succeeded, ...listed.failed]);
  const untrack = [...known].map((uid) => tracked.get(uid)!);
  const isEnding = outcome !== undefined || job.metadata.deletionTimestamp !== undefined;
  const newlyFailed: Pod[] = [];
  let jobFailure: FailurePolicyResult | undefined;

  for (const [uid, pod] of tracked) {
    if (known.has(uid)) continue;
    const index = completionIndexOf(job, pod);
    const isForeign = indexed && index === undefined;
    if (isPodSucceeded(pod)) {
      if (!indexed) listed.succeeded.push(uid);
      else if (isForeign || storedIndexes.has(index!)) untrack.push(pod);
      else completedIndexes.add(index!);
    } else if (isPodFailed(job, pod) || outcome === "Failed") {
      const policy = applyFailurePolicy(job, pod);
      if (policy.action === "FailJob") jobFailure ??= policy;
      if (isForeign || policy.action === "Ignore") untrack.push(pod);
      else newlyFailed.push(pod);
      if (!isForeign && hasIndexFailed(job, pod, policy)) failedIndexes.add(index!);
    } else if (isEnding) {
      untrack.push(pod);
    }
  }
  for (const index of completedIndexes) failedIndexes.delete(index);

  const awaitingRetry = lastFailedPods(job, isEnding ? [] : pods, completedIndexes.union(failedIndexes));
  const held = new Set(awaitingRetry.values());
  const failed = settled.failed + listed.failed.length + newlyFailed.length;
  for (const pod of newlyFailed) if (!held.has(pod)) listed.failed.push(pod.metadata.uid);
  const uncounted = {
    succeeded: listed.succeeded.slice(0, uncountedMax),
    failed: listed.failed.slice(0, uncountedMax),
  };
  const succeeded = indexed ? completedIndexes.size : settled.succeeded;
  return {
    succeeded: indexed ? completedIndexes.size : settled.succeeded + listed.succeeded.length,
    failed,
    completedIndexes,
    failedIndexes,
    status: {
      ...(succeeded > 0 ? { succeeded } : {}),
      ...(settled.failed > 0 ? { failed: settled.failed } : {}),
      ...(completedIndexes.size > 0 ? { completedIndexes: formatIndexes(completedIndexes) } : {}),
      ...(spec?.backoffLimitPerIndex === undefined ? {} : { failedIndexes: formatIndexes(failedIndexes) }),
      uncountedTerminatedPods: {
        ...(uncounted.succeeded.length > 0 ? { succeeded: uncounted.succeeded } : {}),
        ...(uncounted.failed.length > 0 ? { failed: uncounted.failed } : {}),
      },
    },
    untrack: untrack.filter((pod) => !held.has(pod)),
    awaitingRetry,
    isOpen: tracked.size > 0 || uncounted.succeeded.length + uncounted.failed.length > 0,
    jobFailure,
  };
}

function lastFailedPods(job: Job, pods: readonly Pod[], finishedIndexes: ReadonlySet<number>): Map<number, Pod> {
  const last = new Map<number, Pod>();
  if (job.spec?.backoffLimitPerIndex === undefined) return last;
  for (const [index, ofIndex] of Map.groupBy(pods, (pod) => completionIndexOf(job, pod))) {
    if (index === undefined || finishedIndexes.has(index) || ofIndex.some(isPodActive)) continue;
    const [pod] = ofIndex
      .filter((each) => hasTrackingFinalizer(each) && isPodFailed(job, each))
      .sort((a, b) => previousAttemptCountOf(b) - previousAttemptCountOf(a));
    if (pod) last.set(index, pod);
  }
  return last;
}

function hasIndexFailed(job: Job, pod: Pod, { action }: FailurePolicyResult): boolean {
  const limit = job.spec?.backoffLimitPerIndex;
  if (limit === undefined || action === "Ignore" || !isPodFailed(job, pod)) return false;
  return action === "FailIndex" || indexFailureCountOf(pod) >= limit;
}
