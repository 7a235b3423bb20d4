/** Rules for workload problems that are not visible in their pods. */
import { workloadOfPod, controllerOf, findCondition } from "#api/index.ts";
import {
  agentCommandFor,
  type CoreClusterState,
  withDescribeCommand,
  problemObjectOf,
  type ProblemObject,
  type RuleContext,
} from "#api/problems/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { ObjectMeta } from "#api/types/meta.v1.ts";
import type { HealthFinding } from "../definitions.ts";

/**
 * A Deployment reports rejected pods in a condition. The other workload kinds report them only in an Event, which
 * remains after the cause is fixed.
 */
export function* podCreationProblems(state: CoreClusterState, context: RuleContext): Iterable<HealthFinding> {
  const { deployments = [], statefulSets = [], daemonSets = [], jobs = [] } = state;
  for (const { metadata, status } of deployments) {
    const failure = findCondition(status?.conditions, "ReplicaFailure");
    if (failure?.status !== "True") continue;
    const { lastTransitionTime: since, message: detail } = failure;
    const severity = status?.availableReplicas ? "warning" : "critical";
    yield { code: "PodsNotCreated", severity, ...withDescribeCommand("Deployment", metadata), since, detail };
  }
  const refused = (kind: string, metadata: ObjectMeta, present: number, wanted: number): HealthFinding[] => {
    const event = context.warningOf(metadata);
    if (present >= wanted || event?.reason !== "FailedCreate") return [];
    const since = event.firstTimestamp ?? event.eventTime;
    const detail = event.message;
    const severity = present > 0 ? "warning" : "critical";
    return [{ code: "PodsNotCreated", severity, ...withDescribeCommand(kind, metadata), since, detail }];
  };
  for (const { metadata, spec, status } of statefulSets) {
    yield* refused("StatefulSet", metadata, status?.replicas ?? 0, spec?.replicas ?? 1);
  }
  for (const { metadata, status } of daemonSets) {
    yield* refused("DaemonSet", metadata, status?.currentNumberScheduled ?? 0, status?.desiredNumberScheduled ?? 1);
  }
  for (const job of jobs) {
    if (!endOf(job) && !job.spec?.suspend) yield* refused("Job", job.metadata, job.status?.active ?? 0, 1);
  }
}

export function* rolloutProblems({ deployments = [] }: CoreClusterState): Iterable<HealthFinding> {
  for (const { metadata, spec, status } of deployments) {
    const progress = findCondition(status?.conditions, "Progressing");
    if (progress?.reason !== "ProgressDeadlineExceeded") continue;
    const object = problemObjectOf("Deployment", metadata);
    const available = status?.availableReplicas ?? 0;
    yield {
      code: "RolloutStuck",
      severity: available > 0 ? "warning" : "critical",
      object,
      since: progress.lastTransitionTime,
      parameters: { updated: status?.updatedReplicas ?? 0, desired: spec?.replicas ?? 1, available },
      command: agentCommandFor(object, `rollout undo deployment/${object.name}`),
    };
  }
}

/** For a CronJob, only the most recently finished Job counts. */
export function* jobProblems({ jobs = [] }: CoreClusterState, context: RuleContext): Iterable<HealthFinding> {
  const latest = new Map<string, Job>();
  const endedMsAgo = (job: Job) => context.ageMs(endOf(job)?.lastTransitionTime);
  for (const job of jobs.filter(endOf)) {
    const key = `${job.metadata.namespace}/${cronJobOf(job) ?? `job/${job.metadata.name}`}`;
    const known = latest.get(key);
    if (!known || endedMsAgo(job) < endedMsAgo(known)) latest.set(key, job);
  }
  for (const job of latest.values()) {
    const { type, lastTransitionTime: since, message: detail } = endOf(job)!;
    if (type !== "Failed") continue;
    const own = problemObjectOf("Job", job.metadata);
    const cronJob = cronJobOf(job);
    const object = cronJob === undefined ? own : { ...own, kind: "CronJob", name: cronJob };
    const command = agentCommandFor(own, `logs job/${own.name} --history`);
    yield { code: "JobFailed", object, since, detail, parameters: { job: own.name }, command };
  }
}

/** The CronJob controller decides when a Job is stuck, because it knows the schedule. Its Event names the Job. */
export function* blockedCronJobProblems(
  { jobs = [] }: CoreClusterState,
  context: RuleContext,
): Iterable<HealthFinding> {
  for (const job of jobs) {
    const owner = controllerOf(job);
    if (owner?.kind !== "CronJob" || endOf(job) || job.metadata.deletionTimestamp) continue;
    const own = problemObjectOf("Job", job.metadata);
    const warnings = context.warningsOf({ namespace: own.namespace, uid: owner.uid });
    if (!warnings.some(({ reason, message }) => reason === "JobStuck" && message?.endsWith(` ${own.name}`))) continue;
    yield {
      code: "CronJobBlocked",
      object: { ...own, kind: "CronJob", name: owner.name ?? "" },
      since: job.status?.startTime,
      parameters: { job: own.name },
      command: agentCommandFor(own, `delete job/${own.name}`),
    };
  }
}

function endOf({ status }: Job) {
  return status?.conditions?.find((each) => each.status === "True" && ["Complete", "Failed"].includes(each.type ?? ""));
}

function cronJobOf(job: Job): string | undefined {
  const owner = controllerOf(job);
  return owner?.kind === "CronJob" ? owner.name : undefined;
}

export const workloadOf = (pod: Pod): ProblemObject => ({
  ...problemObjectOf("Pod", pod.metadata),
  ...workloadOfPod(pod),
});

export const problemObjectKeyOf = ({ kind, namespace, name }: ProblemObject): string => `${kind}/${namespace}/${name}`;

/** Returns false for the state of a single object or rollout, from which nothing follows about an application. */
export const hasAllWorkloads = ({ pods, deployments, statefulSets }: CoreClusterState): boolean =>
  pods !== undefined && deployments !== undefined && statefulSets !== undefined;
