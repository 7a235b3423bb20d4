import { controllerOf, formatAge, formatHumanDuration, formatLabelSelector, podSummary } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import type { CronJob, Job, JobSpec } from "#api/types/batch.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Describer } from "./describer.ts";
import { podTemplateLines } from "./pod-spec.ts";
import { conditionTable, type DescribeLine, type DescribeValue, fieldsBlock, formatTimeWithAge } from "./text.ts";

export const describeDeployment: Describer<Deployment> = (deployment, { replicaSets = [] }, nowMs) => {
  const { spec, status = {} } = deployment;
  const rolling = spec?.strategy?.rollingUpdate;
  const revisionOf = ({ metadata }: Deployment | ReplicaSet) =>
    metadata.annotations?.["deployment.kubernetes.io/revision"];
  const own = replicaSets.filter((each) => controllerOf(each)?.uid === deployment.metadata.uid);
  const { current = [], old = [] } = Object.groupBy(own, (each) =>
    revisionOf(each) === revisionOf(deployment) ? "current" : "old",
  );
  const format = (each: ReplicaSet) =>
    `${each.metadata.name} (${each.status?.replicas ?? 0}/${each.spec?.replicas ?? 0} replicas created)`;
  return [
    [
      "Replicas",
      `${spec?.replicas ?? 1} desired | ${status.updatedReplicas ?? 0} updated | ${status.replicas ?? 0} total | ` +
        `${status.availableReplicas ?? 0} available | ${status.unavailableReplicas ?? 0} unavailable`,
    ],
    ["Selector", formatLabelSelector(spec?.selector)],
    ["StrategyType", spec?.strategy?.type],
    ["MinReadySeconds", String(spec?.minReadySeconds ?? 0)],
    ["RollingUpdateStrategy", rolling && `${rolling.maxUnavailable} max unavailable, ${rolling.maxSurge} max surge`],
    ["Paused", spec?.paused ? "yes" : undefined],
    ["Pod Template", fieldsBlock(...podTemplateLines(spec?.template))],
    ["Conditions", conditionTable(status.conditions, nowMs)],
    ["OldReplicaSets", old.map(format).join(", ") || []],
    ["NewReplicaSet", current.map(format)],
  ];
};

export const describeReplicaSet: Describer<ReplicaSet> = (replicaSet, { pods = [] }, nowMs) => {
  const { spec, status } = replicaSet;
  const own = pods.filter((pod) => controllerOf(pod)?.uid === replicaSet.metadata.uid);
  const count = (phase: string) => own.filter((pod) => pod.status?.phase === phase).length;
  return [
    ["Replicas", `${status?.replicas ?? 0} current / ${spec?.replicas ?? 1} desired`],
    ["Selector", formatLabelSelector(spec?.selector)],
    [
      "Pods Status",
      `${count("Running")} Running / ${count("Pending")} Waiting / ${count("Succeeded")} Succeeded / ${count("Failed")} Failed`,
    ],
    ["Pods", podTable(own, nowMs)],
    ["Pod Template", fieldsBlock(...podTemplateLines(spec?.template))],
    ["Conditions", status?.conditions?.length ? conditionTable(status.conditions, nowMs) : undefined],
  ];
};

function podTable(pods: readonly Pod[], nowMs: number): DescribeValue {
  const rows = pods.map((pod) => {
    const { ready, restarts, status } = podSummary(pod);
    return [pod.metadata.name ?? "", ready, status, String(restarts), formatAge(pod.metadata.creationTimestamp, nowMs)];
  });
  return { type: "table", head: ["NAME", "READY", "STATUS", "RESTARTS", "AGE"], rows };
}

export const describeJob: Describer<Job> = ({ spec, status = {} }, _, nowMs) => {
  const { startTime, completionTime, active = 0, ready = 0, succeeded = 0, failed = 0 } = status;
  return [
    ["Selector", formatLabelSelector(spec?.selector)],
    ["Suspend", spec?.suspend?.toString()],
    ["Start Time", formatTimeWithAge(startTime, nowMs)],
    ["Completed At", formatTimeWithAge(completionTime, nowMs)],
    [
      "Duration",
      startTime && completionTime && formatHumanDuration(Date.parse(completionTime) - Date.parse(startTime)),
    ],
    ["Pods Statuses", `${active} Active (${ready} Ready) / ${succeeded} Succeeded / ${failed} Failed`],
    ["Completed Indexes", status.completedIndexes],
    ...jobSpecLines(spec),
    ["Conditions", conditionTable(status.conditions, nowMs)],
  ];
};

export const describeCronJob: Describer<CronJob> = ({ spec, status }, _, nowMs) => [
  ["Schedule", spec?.schedule],
  ["Time Zone", spec?.timeZone],
  ["Concurrency Policy", spec?.concurrencyPolicy],
  ["Suspend", spec?.suspend ? "True" : "False"],
  ["Successful Job History Limit", spec?.successfulJobsHistoryLimit?.toString()],
  ["Failed Job History Limit", spec?.failedJobsHistoryLimit?.toString()],
  ["Starting Deadline Seconds", spec?.startingDeadlineSeconds?.toString().concat("s")],
  ...jobSpecLines(spec?.jobTemplate.spec),
  ["Last Schedule Time", formatTimeWithAge(status?.lastScheduleTime, nowMs) ?? "<unset>"],
  ["Active Jobs", (status?.active ?? []).map(({ name = "" }) => name)],
];

const jobSpecLines = (spec: JobSpec | undefined): readonly DescribeLine[] => [
  ["Parallelism", String(spec?.parallelism ?? "<unset>")],
  ["Completions", String(spec?.completions ?? "<unset>")],
  ["Completion Mode", spec?.completionMode],
  ["Backoff Limit", spec?.backoffLimit?.toString()],
  ["TTL Seconds After Finished", spec?.ttlSecondsAfterFinished?.toString()],
  ["Active Deadline Seconds", spec?.activeDeadlineSeconds?.toString().concat("s")],
  ["Pod Template", fieldsBlock(...podTemplateLines(spec?.template))],
];
