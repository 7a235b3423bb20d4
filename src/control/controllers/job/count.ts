/**
 * Counts each pod of a Job exactly once, although pods may be deleted at any time (KEP-2307). Pure.
 *
 *   finished, with finalizer ──► named in status.uncountedTerminatedPods ──► finalizer gone ──► in status.failed|succeeded
 *
 * Each step starts only when the previous one is stored. So a crash between two steps neither loses a pod nor counts it
 * twice. The successes of an indexed Job need no list: `completedIndexes` has each index once.
 */
import { formatIndexes, readIndexes } from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { applyFailurePolicy, type FailurePolicyResult } from "./failure-policy.ts";
import { earlierFailuresOf, hasFailed, hasSucceeded, indexOf, isIndexed, isTracked } from "./job-pod.ts";

/** One status has at most this many uids, to limit the size of the object. */
const uncountedMax = 500;

export interface Count {
  /** `succeeded` and `failed` include the pods that are only listed so far. */
  readonly succeeded: number;
  readonly failed: number;
  readonly completedIndexes: ReadonlySet<number>;
  readonly failedIndexes: ReadonlySet<number>;
  /** `status` has the counts as the Job's status stores them: listed pods are in `uncountedTerminatedPods` instead. */
  readonly status: {
    readonly succeeded?: number;
    readonly failed?: number;
    readonly completedIndexes?: string;
    readonly failedIndexes?: string;
    readonly uncountedTerminatedPods: { readonly succeeded?: string[]; readonly failed?: string[] };
  };
  /** `untrack` holds the pods that the stored status has counted. Their finalizer is removed. */
  readonly untrack: readonly Pod[];
  /** Some pods are not counted yet, so the Job cannot be complete. */
  readonly isOpen: boolean;
  /** `jobFailure` is the result of the rule in podFailurePolicy that ends the whole Job. */
  readonly jobFailure: FailurePolicyResult | undefined;
}

/** With `isOver`, the outcome is decided, and pods that still run count as failures. */
export function countPods(job: Job, pods: readonly Pod[], isOver: boolean): Count {
  const { status = {}, spec } = job;
  const completions = spec?.completions ?? 0;
  const indexed = isIndexed(job);
  const stored = status.uncountedTerminatedPods ?? {};
  const tracked = new Map(pods.filter(isTracked).map((pod) => [pod.metadata.uid!, pod]));
  const storedIndexes = indexed ? readIndexes(status.completedIndexes, completions) : new Set<number>();
  const completedIndexes = new Set(storedIndexes);
  const failedIndexes = readIndexes(status.failedIndexes, completions);

  // A listed pod that has lost its finalizer, or does not exist any more, is counted for good.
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
  let jobFailure: FailurePolicyResult | undefined;

  for (const [uid, pod] of tracked) {
    if (known.has(uid)) continue;
    const index = indexOf(pod);
    const isForeign = indexed && (index === undefined || index >= completions);
    if (hasSucceeded(pod)) {
      if (!indexed) listed.succeeded.push(uid);
      else if (isForeign || storedIndexes.has(index!)) untrack.push(pod);
      else completedIndexes.add(index!);
    } else if (hasFailed(job, pod) || isOver) {
      const policy = applyFailurePolicy(job, pod);
      if (policy.action === "FailJob") jobFailure ??= policy;
      if (isForeign || policy.action === "Ignore") untrack.push(pod);
      else listed.failed.push(uid);
      if (!isForeign && hasIndexFailed(job, pod, policy)) failedIndexes.add(index!);
    }
  }
  for (const index of completedIndexes) failedIndexes.delete(index);

  /**
   * The pod has the number of failures of its index. It must stay until the next pod of the index has taken that over.
   */
  const isNeeded = (pod: Pod): boolean => {
    const index = indexOf(pod);
    if (spec?.backoffLimitPerIndex === undefined || index === undefined || index >= completions) return false;
    if (completedIndexes.has(index) || failedIndexes.has(index)) return false;
    return !pods.some((each) => indexOf(each) === index && earlierFailuresOf(each) > earlierFailuresOf(pod));
  };
  const uncounted = {
    succeeded: listed.succeeded.slice(0, uncountedMax),
    failed: listed.failed.slice(0, uncountedMax),
  };
  const succeeded = indexed ? completedIndexes.size : settled.succeeded;
  return {
    succeeded: indexed ? completedIndexes.size : settled.succeeded + listed.succeeded.length,
    failed: settled.failed + listed.failed.length,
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
    untrack: isOver ? untrack : untrack.filter((pod) => !isNeeded(pod)),
    isOpen: tracked.size > 0 || uncounted.succeeded.length + uncounted.failed.length > 0,
    jobFailure,
  };
}

function hasIndexFailed(job: Job, pod: Pod, { action }: FailurePolicyResult): boolean {
  const limit = job.spec?.backoffLimitPerIndex;
  if (limit === undefined || action === "Ignore") return false;
  return action === "FailIndex" || earlierFailuresOf(pod) >= limit;
}
