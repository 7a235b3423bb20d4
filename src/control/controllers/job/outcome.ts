/** Decides whether a Job has succeeded or failed, and why. Pure. */
import { findCondition, isConditionTrue, parseTime, readIndexes } from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { isPodActive, isPodTerminal } from "../shared/pods.ts";
import type { JobPodCounts } from "./count.ts";
import { isIndexedJob, restartCountOf } from "./job-pod.ts";

export interface JobOutcome {
  readonly type: "Complete" | "Failed";
  readonly reason: string;
  readonly message: string;
}

/** The condition that records each outcome while pods are still terminating. Once it is set, the outcome is final. */
export const interimConditionOf = { Complete: "SuccessCriteriaMet", Failed: "FailureTarget" } as const;

export function isJobFinished({ status }: Job): boolean {
  return isConditionTrue(status?.conditions, "Complete") || isConditionTrue(status?.conditions, "Failed");
}

/** Returns the outcome already recorded in the status, if any. */
export function recordedJobOutcome({ status }: Job): JobOutcome | undefined {
  for (const type of ["Failed", "Complete"] as const) {
    const interim = findCondition(status?.conditions, interimConditionOf[type]);
    if (interim?.status === "True") return { type, reason: interim.reason ?? "", message: interim.message ?? "" };
  }
  return undefined;
}

export function jobOutcomeOf(
  job: Job,
  pods: readonly Pod[],
  count: JobPodCounts,
  nowMs: number,
): JobOutcome | undefined {
  return failureOf(job, pods, count, nowMs) ?? completionOf(job, pods, count);
}

const failed = (reason: string, message: string): JobOutcome => ({ type: "Failed", reason, message });

function failureOf(job: Job, pods: readonly Pod[], count: JobPodCounts, nowMs: number): JobOutcome | undefined {
  const { spec } = job;
  if (count.jobFailure) return failed("PodFailurePolicy", count.jobFailure.message);
  if (count.failed > (spec?.backoffLimit ?? 6) || hasRestartedTooOften(job, pods)) {
    return failed("BackoffLimitExceeded", "Job has reached the specified backoff limit");
  }
  if (activeDeadlineInMs(job, nowMs) === 0) {
    return failed("DeadlineExceeded", "Job was active longer than specified deadline");
  }
  const { maxFailedIndexes, completions = 0 } = spec ?? {};
  if (maxFailedIndexes !== undefined && count.failedIndexes.size > maxFailedIndexes) {
    const message = "Job has exceeded the specified maximal number of failed indexes";
    return failed("MaxFailedIndexesExceeded", message);
  }
  if (count.failedIndexes.size > 0 && count.failedIndexes.size + count.completedIndexes.size >= completions) {
    return failed("FailedIndexes", "Job has failed indexes");
  }
  return undefined;
}

/** With restartPolicy OnFailure, container restarts also count toward the backoff limit. */
function hasRestartedTooOften({ spec }: Job, pods: readonly Pod[]): boolean {
  if (spec?.template.spec?.restartPolicy !== "OnFailure") return false;
  const restarts = pods.filter((pod) => !isPodTerminal(pod)).reduce((sum, pod) => sum + restartCountOf(pod), 0);
  const limit = spec.backoffLimit ?? 6;
  return limit === 0 ? restarts > 0 : restarts >= limit;
}

/** Returns the time until activeDeadlineSeconds: 0 if it has passed, undefined if there is none. */
export function activeDeadlineInMs({ spec, status }: Job, nowMs: number): number | undefined {
  const start = parseTime(status?.startTime);
  if (spec?.activeDeadlineSeconds === undefined || start === undefined || spec.suspend) return undefined;
  return Math.max(0, start + Number(spec.activeDeadlineSeconds) * 1_000 - nowMs);
}

function completionOf(job: Job, pods: readonly Pod[], count: JobPodCounts): JobOutcome | undefined {
  const { completions, successPolicy } = job.spec ?? {};
  const rule = (successPolicy?.rules ?? []).findIndex(({ succeededIndexes, succeededCount }) => {
    const wanted = succeededIndexes === undefined ? undefined : readIndexes(succeededIndexes, completions ?? 0);
    const met = [...count.completedIndexes].filter((index) => wanted?.has(index) ?? true).length;
    return met > 0 && (met === wanted?.size || met >= (succeededCount ?? Number.POSITIVE_INFINITY));
  });
  if (rule >= 0 && isIndexedJob(job)) {
    return { type: "Complete", reason: "SuccessPolicy", message: `Matched rules at index ${rule}` };
  }
  // Suspension stops the remaining pods.
  const active = job.spec?.suspend ? 0 : pods.filter(isPodActive).length;
  // Without `completions`, one success means that the work is done. The remaining pods are allowed to finish.
  const isDone = completions === undefined ? count.succeeded > 0 && active === 0 : count.succeeded >= completions;
  if (!isDone || active > 0) return undefined;
  return { type: "Complete", reason: "CompletionsReached", message: "Reached expected number of succeeded pods" };
}
