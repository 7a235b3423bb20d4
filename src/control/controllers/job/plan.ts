/**
 * Plans a Job's next step: pods to create and delete, finalizers to remove, and the status. Pure.
 *
 * ```
 * (suspended) ⇄ running ──outcome──► SuccessCriteriaMet | FailureTarget ──all pods gone and counted──► Complete | Failed
 * ```
 */
import { type Draft, findCondition, formatTime, setCondition } from "#api/index.ts";
import type { Job, JobCondition, JobStatus } from "#api/types/batch.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { isPodActive, isPodReady, isPodTerminating } from "../shared/pods.ts";
import { rankByProgress } from "../replicaset/ranking.ts";
import { indexBackoffMs, jobBackoffMs, type RecentFailures, recentFailuresOf } from "./backoff.ts";
import { countPods, type JobPodCounts } from "./count.ts";
import { applyFailurePolicy } from "./failure-policy.ts";
import {
  indexFailureCountOf,
  ignoredFailureCountOf,
  completionIndexOf,
  isIndexedJob,
  hasTrackingFinalizer,
  newJobPod,
} from "./job-pod.ts";
import {
  activeDeadlineInMs,
  interimConditionOf,
  isJobFinished,
  jobOutcomeOf,
  recordedJobOutcome,
  type JobOutcome,
} from "./outcome.ts";

/** Maximum pods created or deleted per reconcile. */
const burst = 500;

export interface JobInput {
  readonly job: Job;
  /** Pods controlled by the Job, including finished and terminating pods. */
  readonly pods: readonly Pod[];
  /** From the previous plan, if this process made one. */
  readonly recentFailures?: RecentFailures | undefined;
  readonly nowMs: number;
}

export interface JobPlan {
  readonly create: readonly Draft<Pod>[];
  /** Surplus pods. They do not count as failures. */
  readonly deleteUncounted: readonly Pod[];
  /** Pods still running when the outcome is decided. They count as failures if the Job has failed. */
  readonly deleteCounted: readonly Pod[];
  /** Pods whose finalizer can be removed, because the stored status accounts for them. */
  readonly untrack: readonly Pod[];
  readonly status: JobStatus;
  readonly events: readonly JobEvent[];
  readonly recentFailures?: RecentFailures;
  readonly requeueAfterMs?: number;
}

export interface JobEvent {
  readonly type: "Normal" | "Warning";
  readonly reason: string;
  readonly message: string;
}

interface PodsPlan {
  readonly create: readonly Draft<Pod>[];
  readonly deleteUncounted: readonly Pod[];
  readonly waitMs?: number;
}

export function planJob(input: JobInput): JobPlan {
  const { job, pods, nowMs } = input;
  if (isJobFinished(job)) {
    return {
      create: [],
      deleteUncounted: [],
      deleteCounted: [],
      untrack: pods.filter(hasTrackingFinalizer),
      status: job.status!,
      events: [],
    };
  }
  const countSoFar = countPods(job, pods, undefined);
  const outcome = recordedJobOutcome(job) ?? jobOutcomeOf(job, pods, countSoFar, nowMs);
  const count = outcome ? countPods(job, pods, outcome.type) : countSoFar;
  const recentFailures = recentFailuresOf(job, pods, input.recentFailures);
  const active = pods.filter(isPodActive);
  const isIdle = outcome !== undefined || job.metadata.deletionTimestamp !== undefined;
  const { create, deleteUncounted, waitMs }: PodsPlan = isIdle
    ? { create: [], deleteUncounted: [] }
    : planPods(input, count, recentFailures);
  const isOver = outcome !== undefined && !count.isOpen && active.length === 0 && !pods.some(isPodTerminating);
  const { conditions, events, isResumed } = planConditions(input, outcome, isOver);
  // The activeDeadlineSeconds timer starts with the first pods, and resets when a suspended Job is resumed.
  const begun = isResumed ? undefined : job.status?.startTime;
  const startTime = job.spec?.suspend && !outcome ? undefined : (begun ?? formatTime(nowMs));
  const isComplete = isOver && outcome.type === "Complete";
  const waits = [waitMs, activeDeadlineInMs(job, nowMs)].filter((each) => each !== undefined && each > 0) as number[];
  return {
    create,
    deleteUncounted,
    deleteCounted: outcome ? active : [],
    untrack: count.untrack,
    status: planStatus(input, { count, active, conditions, startTime, isComplete }),
    events,
    recentFailures,
    ...(waits.length > 0 && !outcome ? { requeueAfterMs: Math.min(...waits) } : {}),
  };
}

function planPods(input: JobInput, count: JobPodCounts, failures: RecentFailures): PodsPlan {
  const { job, pods, nowMs } = input;
  const active = pods.filter(isPodActive);
  const { parallelism = 1, completions, suspend } = job.spec ?? {};
  if (suspend) return { create: [], deleteUncounted: active.slice(0, burst) };
  // After a work queue's first success, the other pods finish their items.
  if (completions === undefined && count.succeeded > 0) return { create: [], deleteUncounted: [] };
  const left = completions === undefined ? parallelism : completions - count.succeeded;
  const wanted = Math.max(0, Math.min(parallelism, left));
  const surplus = surplusOf(job, active, wanted);
  if (surplus.length > 0) return { create: [], deleteUncounted: surplus.slice(0, burst) };
  const occupying =
    job.spec?.podReplacementPolicy === "Failed" ? [...active, ...pods.filter(isPodTerminating)] : active;
  const missing = Math.min(wanted - occupying.length, burst);
  if (missing <= 0) return { create: [], deleteUncounted: [] };
  const waitMs = job.spec?.backoffLimitPerIndex === undefined ? jobBackoffMs(failures, nowMs) : 0;
  if (waitMs > 0) return { create: [], deleteUncounted: [], waitMs };
  if (isIndexedJob(job)) return planIndexes(input, count, occupying, missing);
  return { create: Array.from({ length: missing }, () => newJobPod(job, undefined)), deleteUncounted: [] };
}

/** Returns the pods with an invalid or duplicate index, and the least advanced pods beyond the `wanted` number. */
function surplusOf(job: Job, active: readonly Pod[], wanted: number): readonly Pod[] {
  const beyond = (count: number, pods: readonly Pod[]) =>
    pods.length > count ? rankByProgress(pods).slice(0, pods.length - count) : [];
  if (!isIndexedJob(job)) return beyond(wanted, active);
  const byIndex = Map.groupBy(active, (pod) => completionIndexOf(job, pod));
  const useless = new Set([...byIndex].flatMap(([index, pods]) => (index === undefined ? pods : beyond(1, pods))));
  const useful = active
    .filter((pod) => !useless.has(pod))
    .sort((a, b) => completionIndexOf(job, a)! - completionIndexOf(job, b)!);
  return [...useless, ...beyond(wanted, useful)];
}

/** Plans pods for the lowest indexes that need one. An index that waits for its backoff keeps its place. */
function planIndexes(
  { job, nowMs }: JobInput,
  count: JobPodCounts,
  occupying: readonly Pod[],
  missing: number,
): PodsPlan {
  const occupied = new Set(occupying.map((pod) => completionIndexOf(job, pod)));
  const waits: number[] = [];
  const create: Draft<Pod>[] = [];
  for (let index = 0; index < (job.spec?.completions ?? 0) && create.length + waits.length < missing; index++) {
    if (occupied.has(index) || count.completedIndexes.has(index) || count.failedIndexes.has(index)) continue;
    const failed = count.awaitingRetry.get(index);
    const waitMs = failed ? indexBackoffMs(failed, nowMs) : 0;
    if (waitMs > 0) waits.push(waitMs);
    else create.push(newJobPod(job, { index, ...failureCountsAfter(job, failed) }));
  }
  return { create, deleteUncounted: [], ...(waits.length > 0 ? { waitMs: Math.min(...waits) } : {}) };
}

function failureCountsAfter(job: Job, failed: Pod | undefined) {
  if (!failed) return { failures: 0 };
  const counts = { failures: indexFailureCountOf(failed), ignored: ignoredFailureCountOf(failed) };
  counts[applyFailurePolicy(job, failed).action === "Ignore" ? "ignored" : "failures"] += 1;
  return counts;
}

function planConditions({ job, nowMs }: JobInput, outcome: JobOutcome | undefined, isOver: boolean) {
  const now = formatTime(nowMs);
  const events: JobEvent[] = [];
  let conditions = job.status?.conditions ?? [];
  let isResumed = false;
  const set = (type: string, status: "True" | "False", reason: string, message: string) => {
    if (findCondition(conditions, type)?.status === status) return false;
    const condition: JobCondition = { type, status, reason, message, lastProbeTime: now };
    conditions = setCondition(conditions, condition, now);
    return true;
  };
  if (outcome) {
    const { type, reason, message } = outcome;
    set(interimConditionOf[type], "True", reason, message);
    if (isOver && set(type, "True", reason, message)) {
      const completed: JobEvent = { type: "Normal", reason: "Completed", message: "Job completed" };
      events.push(type === "Complete" ? completed : { type: "Warning", reason, message });
    }
  } else if (job.spec?.suspend) {
    if (set("Suspended", "True", "JobSuspended", "Job suspended")) {
      events.push({ type: "Normal", reason: "Suspended", message: "Job suspended" });
    }
  } else if (findCondition(conditions, "Suspended") && set("Suspended", "False", "JobResumed", "Job resumed")) {
    events.push({ type: "Normal", reason: "Resumed", message: "Job resumed" });
    isResumed = true;
  }
  return { conditions, events, isResumed };
}

function planStatus(
  { pods, nowMs }: JobInput,
  of: {
    readonly count: JobPodCounts;
    readonly active: readonly Pod[];
    readonly conditions: readonly JobCondition[];
    readonly startTime: string | undefined;
    readonly isComplete: boolean;
  },
): JobStatus {
  const { count, active, conditions, startTime, isComplete } = of;
  return {
    ...(conditions.length > 0 ? { conditions: [...conditions] } : {}),
    ...(startTime ? { startTime } : {}),
    ...(isComplete ? { completionTime: formatTime(nowMs) } : {}),
    ...(active.length > 0 ? { active: active.length } : {}),
    ready: active.filter(isPodReady).length,
    terminating: pods.filter(isPodTerminating).length,
    ...count.status,
  };
}
