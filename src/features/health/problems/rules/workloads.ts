/** Rules for workload problems that are not visible in their pods. */
import { workloadOfPod, controllerOf, findCondition, isConditionTrue } from "#api/index.ts";
import {
  agentCommandFor,
  type CoreClusterState,
  eventLastSeen,
  namespacedUidOf,
  withDescribeCommand,
  problemObjectOf,
  type ProblemObject,
  type RuleContext,
} from "#api/problems/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { ObjectMeta } from "#api/types/meta.v1.ts";
import type { HealthFinding } from "../definitions.ts";
import { classify, type MessagePatterns, unreadySince } from "./cause.ts";
import { recordedFailureOf } from "./containers.ts";

const admissionErrors: MessagePatterns = [
  [/serviceaccount "(?<serviceAccount>[^"]+)" not found/, "ServiceAccountMissing"],
  [/exceeded quota: (?<quota>[\w.-]+)/, "QuotaExceeded"],
  [/failed quota: (?<quota>[\w.-]+): must specify/, "QuotaNeedsResources"],
  [/violates PodSecurity "(?<level>\w+)/, "PodSecurityViolated"],
  [/m(ax|in)imum \S+ usage per/, "LimitRangeViolated"],
];

const rejectionOf = (detail: string | undefined) =>
  ({ code: "PodsNotCreated", detail, ...classify(detail, admissionErrors) }) as const;

/**
 * A Deployment or ReplicaSet reports rejected pods in a condition. The other workload kinds report them only in an Event, which
 * remains after the cause is fixed.
 */
export function* podCreationProblems(state: CoreClusterState, context: RuleContext): Iterable<HealthFinding> {
  const { deployments = [], replicaSets = [], statefulSets = [], daemonSets = [], jobs = [] } = state;
  for (const [kind, workloads] of Object.entries({ Deployment: deployments, ReplicaSet: replicaSets })) {
    for (const { metadata, status } of workloads) {
      const failure = findCondition(status?.conditions, "ReplicaFailure");
      if (failure?.status !== "True") continue;
      const { lastTransitionTime: since, message: detail } = failure;
      const severity = status?.availableReplicas ? "warning" : "critical";
      yield { ...rejectionOf(detail), severity, ...withDescribeCommand(kind, metadata), since };
    }
  }

  const podsOf = podsByOwner(state);
  const refused = (kind: string, metadata: ObjectMeta, present: number, wanted: number): HealthFinding[] => {
    const event = context.warningOf(metadata, ["FailedCreate"]);
    if (present >= wanted || event === undefined) return [];
    // A pod that was created after the rejection shows that its cause is gone.
    const rejectedMsAgo = context.ageMs(eventLastSeen(event));
    if (podsOf(metadata).some((pod) => context.ageMs(pod.metadata.creationTimestamp) < rejectedMsAgo)) return [];
    const since = event.firstTimestamp ?? event.eventTime;
    const severity = present > 0 ? "warning" : "critical";
    return [{ ...rejectionOf(event.message), severity, ...withDescribeCommand(kind, metadata), since }];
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

/** A StatefulSet waits for a broken pod to become ready even after its template has been corrected. */
export function* outdatedPodProblems(state: CoreClusterState, context: RuleContext): Iterable<HealthFinding> {
  const podsOf = podsByOwner(state);
  for (const { metadata, spec, status } of state.statefulSets ?? []) {
    const { type, rollingUpdate } = spec?.updateStrategy ?? {};
    if (type === "OnDelete" || rollingUpdate?.partition || !status?.updateRevision) continue;
    if (status.updatedReplicas === status.replicas) continue;

    const stuck = podsOf(metadata)
      .filter(
        ({ metadata: pod }) =>
          !pod.deletionTimestamp && pod.labels?.["controller-revision-hash"] !== status.updateRevision,
      )
      .find(
        (pod) => !isConditionTrue(pod.status?.conditions, "ContainersReady") && context.isOverdue(unreadySince(pod)),
      );
    if (stuck?.metadata.name === undefined) continue;
    yield {
      code: "StatefulSetPodOutdated",
      object: problemObjectOf("StatefulSet", metadata),
      parameters: { pod: stuck.metadata.name },
    };
  }
}

/** For a CronJob, only the most recently finished Job counts. */
export function* jobProblems(state: CoreClusterState, context: RuleContext): Iterable<HealthFinding> {
  const { jobs = [] } = state;
  const podsOf = podsByOwner(state);
  const latest = new Map<string, Job>();
  const endedMsAgo = (job: Job) => context.ageMs(endOf(job)?.lastTransitionTime);
  for (const job of jobs.filter(endOf)) {
    const key = `${job.metadata.namespace}/${cronJobOf(job) ?? `job/${job.metadata.name}`}`;
    const known = latest.get(key);
    if (!known || endedMsAgo(job) < endedMsAgo(known)) latest.set(key, job);
  }

  const failed = [...latest.values()].filter((job) => endOf(job)?.type === "Failed");
  for (const job of [...jobs.filter(isRetrying), ...failed]) {
    const end = endOf(job);
    const own = problemObjectOf("Job", job.metadata);
    const common = { object: reportedObjectOf(job), since: end?.lastTransitionTime ?? job.status?.startTime };

    const [lastPod] = podsOf(job.metadata)
      .filter(({ status }) => status?.phase === "Failed")
      .sort((a, b) => context.ageMs(a.metadata.creationTimestamp) - context.ageMs(b.metadata.creationTimestamp));
    const cause = lastPod && recordedFailureOf(lastPod);
    if (cause) yield { ...cause, ...withDescribeCommand("Pod", lastPod.metadata), ...common, severity: "warning" };

    const endCode = end?.reason === "DeadlineExceeded" ? "JobDeadlineExceeded" : "JobFailed";
    const command = agentCommandFor(own, `logs job/${own.name} --history`);
    yield {
      code: end ? endCode : "JobRetrying",
      ...common,
      detail: end?.message,
      parameters: { job: own.name },
      command,
    };
  }
}

/** With the default backoff, a Job that can never succeed takes over ten minutes to fail. */
function isRetrying(job: Job): boolean {
  const { failed = 0, succeeded, ready } = job.status ?? {};
  return failed >= 2 && !succeeded && !ready && !endOf(job) && !job.spec?.suspend;
}

/** Builds its index on first use, because a healthy cluster never needs it. */
function podsByOwner({ pods = [] }: CoreClusterState): (owner: ObjectMeta) => readonly Pod[] {
  let index: ReadonlyMap<string, readonly Pod[]> | undefined;
  return (owner) => {
    index ??= Map.groupBy(pods, (pod) => namespacedUidOf({ ...pod.metadata, uid: controllerOf(pod)?.uid }));
    return index.get(namespacedUidOf(owner)) ?? [];
  };
}

/** Maps the keys of Jobs to their CronJobs, so that all runs with the same cause are one problem. */
export const cronJobsByJob = ({ jobs = [] }: CoreClusterState): ReadonlyMap<string, ProblemObject> =>
  new Map(
    jobs
      .filter(cronJobOf)
      .map((job) => [problemObjectKeyOf(problemObjectOf("Job", job.metadata)), reportedObjectOf(job)]),
  );

function reportedObjectOf(job: Job): ProblemObject {
  const own = problemObjectOf("Job", job.metadata);
  const cronJob = cronJobOf(job);
  return cronJob === undefined ? own : { ...own, kind: "CronJob", name: cronJob };
}

/** The CronJob controller decides when a Job is stuck, because it knows the schedule. Its Event names the Job. */
export function* blockedCronJobProblems(
  { jobs = [] }: CoreClusterState,
  context: RuleContext,
): Iterable<HealthFinding> {
  const stuckNames = new Map<readonly object[], ReadonlySet<string | undefined>>();
  for (const job of jobs) {
    const owner = controllerOf(job);
    if (owner?.kind !== "CronJob" || endOf(job) || job.metadata.deletionTimestamp) continue;
    const own = problemObjectOf("Job", job.metadata);
    const warnings = context.warningsOf({ namespace: own.namespace, uid: owner.uid });
    const names = stuckNames.getOrInsertComputed(
      warnings,
      () =>
        new Set(warnings.flatMap(({ reason, message }) => (reason === "JobStuck" ? message?.split(" ").at(-1) : []))),
    );
    if (!names.has(own.name)) continue;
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
