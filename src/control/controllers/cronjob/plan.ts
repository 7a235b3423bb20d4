/** Decides whether a CronJob creates a Job now, which old Jobs to delete, and when to requeue. Pure. */
import { interimConditionOf } from "../job/outcome.ts";
import {
  type Draft,
  findCondition,
  formatLocalTime,
  formatTime,
  newControllerRef,
  nextScheduleTimeMs,
  parseSchedule,
  parseTime,
} from "#api/index.ts";
import type { Schedule } from "#api/index.ts";
import type { CronJob, CronJobStatus, Job } from "#api/types/batch.v1.ts";
import type { ObjectReference } from "#api/types/core.v1.ts";
import { isFutureTimestamp } from "#lib/base/index.ts";
import { ignoreLostPodsAnnotation } from "#api/application/index.ts";

const timestampAnnotation = "batch.kubernetes.io/cronjob-scheduled-timestamp";
/** A Job is considered stuck after `minMs`, and after `factor` times the duration of its longest successful run. */
const stuckAfter = { minMs: 3_600_000, factor: 3 };
/** How often a blocked CronJob repeats its warning. Events expire after an hour. */
const blockedRequeueMs = 600_000;
/** A pod that is still terminating this long after its grace period is considered lost. */
const lostAfterMs = 60_000;
/** Skipping more runs than this causes a warning. */
const missedRunsMax = 100;

export interface CronJobInput {
  readonly cronJob: CronJob;
  readonly jobs: readonly Job[];
  readonly nowMs: number;
}

export interface CronJobPlan {
  /** The Job to create. `status.lastScheduleTime` already accounts for it. */
  readonly create: Draft<Job> | undefined;
  /** Running Jobs to delete before the new Job is created. */
  readonly replace: readonly Job[];
  /** Finished Jobs beyond the history limits. */
  readonly remove: readonly Job[];
  readonly status: CronJobStatus;
  readonly events: readonly {
    readonly type: "Normal" | "Warning";
    readonly reason: string;
    readonly message: string;
  }[];
  readonly requeueAfterMs?: number;
}

export function planCronJob(input: CronJobInput): CronJobPlan {
  const { cronJob, jobs, nowMs } = input;
  const { spec } = cronJob;
  const unfinished = jobs.filter((job) => endOf(job) === undefined);
  const running = unfinished.filter((job) => isScheduled(cronJob, job));
  const events: CronJobPlan["events"][number][] = finishedEvents(input);
  const warn = (reason: string, message: string) => events.push({ type: "Warning", reason, message });
  for (const { metadata } of new Set(unfinished).difference(new Set(running))) {
    warn("UnexpectedJob", `Saw a job that the controller did not create or forgot: ${metadata.name}`);
  }
  const plan = (more: Partial<CronJobPlan> = {}): CronJobPlan => ({
    create: undefined,
    replace: [],
    remove: surplusJobs(input),
    status: planStatus(input, running),
    events,
    ...more,
  });
  if (!spec || cronJob.metadata.deletionTimestamp || spec.suspend) return plan();
  const schedule = parseSchedule(spec.schedule);
  if (typeof schedule === "string") {
    warn("UnparseableSchedule", `unparseable schedule: ${JSON.stringify(spec.schedule)} : ${schedule}`);
    return plan();
  }

  const sinceMs = lastRunMs(input);
  const dueMs = newestDue(input, schedule, sinceMs);
  // An `@every` interval counts from the previous run.
  const nextMs = nextScheduleTimeMs(schedule, spec.timeZone, schedule.type === "every" ? (dueMs ?? sinceMs) : nowMs);
  if (nextMs === undefined) warn("InvalidSchedule", `invalid schedule: ${spec.schedule} : it is never due`);
  const blocking = running.filter((job) => blocksUntilMs(job) > nowMs);
  const isBlocked = dueMs !== undefined && spec.concurrencyPolicy === "Forbid" && blocking.length > 0;
  const recheckMs = Math.min(blockedRequeueMs, ...blocking.map((job) => blocksUntilMs(job) - nowMs));
  const delayMs = Math.min((nextMs ?? Infinity) - nowMs, isBlocked ? recheckMs : Infinity);
  const requeue = delayMs === Infinity ? {} : { requeueAfterMs: delayMs };
  if (dueMs === undefined) return plan(requeue);
  if (isBlocked) events.push(...stuckEvents(input, blocking));
  const deadlineMs = Number(spec.startingDeadlineSeconds ?? Number.POSITIVE_INFINITY) * 1_000;
  if (dueMs + deadlineMs < nowMs) {
    warn("MissSchedule", `Missed scheduled time to start a job: ${formatTime(dueMs)}`);
    return plan(requeue);
  }
  if (hasMissedMany(input, schedule, Math.max(sinceMs, nowMs - deadlineMs))) {
    warn("TooManyMissedTimes", `Missed more than ${missedRunsMax} start times. Only the latest run is made up.`);
  }
  const create = newJob(cronJob, dueMs);
  if (jobs.some((job) => job.metadata.name === create.metadata.name)) {
    return plan({ ...requeue, status: { ...planStatus(input, running), lastScheduleTime: formatTime(dueMs) } });
  }
  if (isBlocked) {
    const message = "Not starting job because prior execution is running and concurrency policy is Forbid";
    return plan({ ...requeue, events: [...events, { type: "Normal", reason: "JobAlreadyActive", message }] });
  }
  const replaced = spec.concurrencyPolicy === "Replace" ? running : [];
  const staying = running.filter((job) => !replaced.includes(job));
  return plan({
    ...requeue,
    create,
    replace: replaced,
    status: { ...planStatus(input, staying), lastScheduleTime: formatTime(dueMs) },
  });
}

/**
 * Reports whether this controller created the Job, even if it then failed to write the status. The concurrency policy
 * does not apply to other Jobs, such as those of `kubectl create job --from`.
 */
function isScheduled(cronJob: CronJob, { metadata }: Job): boolean {
  if (cronJob.status?.active?.some(({ uid }) => uid === metadata.uid)) return true;
  const dueMs = parseTime(metadata.annotations?.[timestampAnnotation]);
  return dueMs !== undefined && metadata.name === jobName(cronJob, dueMs);
}

/** Returns when an unfinished Job stops counting for the `Forbid` policy. Without the annotation, it never does. */
function blocksUntilMs({ metadata, spec, status }: Job): number {
  if (metadata.annotations?.[ignoreLostPodsAnnotation] !== "true" || status?.active) return Infinity;
  const outcome = Object.values(interimConditionOf)
    .map((type) => findCondition(status?.conditions, type))
    .find((condition) => condition?.status === "True");
  const graceMs = Number(spec?.template.spec?.terminationGracePeriodSeconds ?? 30) * 1000;
  return (parseTime(outcome?.lastTransitionTime) ?? Infinity) + graceMs + lostAfterMs;
}

/** The name is derived from the scheduled time, which prevents duplicate Jobs. */
const jobName = ({ metadata }: CronJob, dueMs: number): string => `${metadata.name}-${Math.floor(dueMs / 60_000)}`;

/** Returns the time of the last Job, or else of the CronJob's creation. */
function lastRunMs({ cronJob: { metadata, status }, nowMs }: CronJobInput): number {
  const lastMs = parseTime(status?.lastScheduleTime) ?? parseTime(metadata.creationTimestamp) ?? nowMs;
  // If the clock was set back, the last scheduled time can be in the future. In that case, search only the past minute.
  // Schedules have one-minute resolution, so that finds any run that is due now.
  return isFutureTimestamp(lastMs, nowMs) ? nowMs - 60_000 : lastMs;
}

/** Estimates the number of missed runs from the interval between the first two. */
function hasMissedMany({ cronJob: { spec }, nowMs }: CronJobInput, schedule: Schedule, sinceMs: number): boolean {
  const firstMs = nextScheduleTimeMs(schedule, spec?.timeZone, sinceMs) ?? nowMs;
  const intervalMs = (nextScheduleTimeMs(schedule, spec?.timeZone, firstMs) ?? Infinity) - firstMs;
  return nowMs - firstMs >= missedRunsMax * intervalMs;
}

/**
 * Returns the most recent scheduled time after `sinceMs`. Searches backward from now in growing windows, so a long
 * suspension of a frequent schedule stays cheap.
 */
function newestDue(
  { cronJob: { spec }, nowMs }: CronJobInput,
  schedule: Schedule,
  sinceMs: number,
): number | undefined {
  const firstMs = nextScheduleTimeMs(schedule, spec?.timeZone, sinceMs);
  if (firstMs === undefined || firstMs > nowMs) return undefined;
  if (schedule.type === "every") return nowMs - ((nowMs - firstMs) % schedule.periodMs);
  for (let spanMs = 60_000; ; spanMs *= 8) {
    const fromMs = Math.max(sinceMs, nowMs - spanMs);
    let dueMs: number | undefined;
    let nextMs = nextScheduleTimeMs(schedule, spec?.timeZone, fromMs);
    while (nextMs !== undefined && nextMs <= nowMs) {
      dueMs = nextMs;
      nextMs = nextScheduleTimeMs(schedule, spec?.timeZone, nextMs);
    }
    if (dueMs !== undefined) return dueMs;
  }
}

/** Warns of running Jobs that take far longer than usual. Upstream skips their successors without a warning. */
function stuckEvents({ jobs, nowMs }: CronJobInput, running: readonly Job[]): CronJobPlan["events"] {
  const durationMs = (job: Job) => (endOf(job)?.atMs ?? nowMs) - (parseTime(job.status?.startTime) ?? nowMs);
  const usualMs = jobs.filter((job) => endOf(job)?.type === "Complete").map(durationMs);
  const limitMs = Math.max(stuckAfter.minMs, ...usualMs.map((ms) => ms * stuckAfter.factor));
  return running
    .filter((job) => durationMs(job) >= limitMs)
    .map(({ metadata }) => ({
      type: "Warning",
      reason: "JobStuck",
      message: `Skipping runs while waiting for job ${metadata.name}`,
    }));
}

function newJob(cronJob: CronJob, dueMs: number): Draft<Job> {
  const { metadata, spec } = structuredClone(cronJob.spec?.jobTemplate) ?? {};
  return {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata: {
      name: jobName(cronJob, dueMs),
      namespace: cronJob.metadata.namespace,
      ...(metadata?.labels ? { labels: metadata.labels } : {}),
      annotations: { ...metadata?.annotations, [timestampAnnotation]: formatLocalTime(dueMs, cronJob.spec?.timeZone) },
      ownerReferences: [newControllerRef(cronJob, { apiVersion: "batch/v1", kind: "CronJob" })],
    },
    ...(spec ? { spec } : {}),
  };
}

function endOf({ status }: Job): { readonly type: "Complete" | "Failed"; readonly atMs: number } | undefined {
  for (const type of ["Complete", "Failed"] as const) {
    const condition = findCondition(status?.conditions, type);
    if (condition?.status === "True")
      return { type, atMs: parseTime(status?.completionTime ?? condition.lastTransitionTime) ?? 0 };
  }
  return undefined;
}

/** Returns the oldest Jobs beyond the history limits, which are separate for successes and failures. */
function surplusJobs({ cronJob, jobs }: CronJobInput): readonly Job[] {
  const { successfulJobsHistoryLimit = 3, failedJobsHistoryLimit = 1 } = cronJob.spec ?? {};
  const beyond = (type: "Complete" | "Failed", limit: number) => {
    const ended = jobs.filter((job) => endOf(job)?.type === type).toSorted(byStart);
    return ended.slice(0, Math.max(0, ended.length - limit));
  };
  return [...beyond("Complete", successfulJobsHistoryLimit), ...beyond("Failed", failedJobsHistoryLimit)];
}

function byStart(a: Job, b: Job): number {
  const left = parseTime(a.status?.startTime) ?? Infinity;
  const right = parseTime(b.status?.startTime) ?? Infinity;
  return left === right ? (a.metadata.name < b.metadata.name ? -1 : 1) : left < right ? -1 : 1;
}

function planStatus({ cronJob, jobs }: CronJobInput, running: readonly Job[]): CronJobStatus {
  const { lastScheduleTime, lastSuccessfulTime, active } = cronJob.status ?? {};
  const reference = (job: Job) => active?.find(({ uid }) => uid === job.metadata.uid) ?? jobReferenceOf(job);
  const successes = jobs.map(endOf).filter((end) => end?.type === "Complete");
  const successMs = Math.max(parseTime(lastSuccessfulTime) ?? 0, ...successes.map((end) => end!.atMs));
  return {
    ...(running.length > 0 ? { active: running.toSorted(byStart).map(reference) } : {}),
    ...(lastScheduleTime ? { lastScheduleTime } : {}),
    ...(successMs > 0 ? { lastSuccessfulTime: formatTime(successMs) } : {}),
  };
}

export function jobReferenceOf({ metadata: { name, namespace, uid, resourceVersion } }: Job): ObjectReference {
  return { apiVersion: "batch/v1", kind: "Job", name, namespace, uid, resourceVersion };
}

function finishedEvents({ cronJob, jobs }: CronJobInput): CronJobPlan["events"][number][] {
  return (cronJob.status?.active ?? []).flatMap(({ uid, name }) => {
    const job = jobs.find(({ metadata }) => metadata.uid === uid);
    if (!job) return [{ type: "Normal", reason: "MissingJob", message: `Active job went missing: ${name}` }];
    const end = endOf(job);
    if (!end) return [];
    const message = `Saw completed job: ${name}, condition: ${end.type}`;
    return [{ type: "Normal", reason: "SawCompletedJob", message }];
  });
}
