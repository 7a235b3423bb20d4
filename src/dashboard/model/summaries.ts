/** Status summaries of objects, for rows and headings. */
import { isConditionTrue, type KubeObject, labelPairs, parseTime, podSummary } from "#api/index.ts";
import type { DaemonSet, Deployment, StatefulSet } from "#api/types/apps.v1.ts";
import type { CronJob, Job } from "#api/types/batch.v1.ts";
import type { Event, Node, Pod, PodTemplateSpec } from "#api/types/core.v1.ts";
import { memoizeByIdentity } from "./filter.ts";

/** A status color. `busy` means in progress, and `idle` means not meant to be running. */
export type StatusTone = "good" | "busy" | "bad" | "idle";

export const podState = memoizeByIdentity((pod: Pod) => {
  const summary = podSummary(pod);
  const tone = podTone(summary.status, isConditionTrue(pod.status?.conditions, "Ready"));
  return { ...summary, tone, text: searchText(pod, summary.status, pod.spec?.nodeName, pod.status?.podIP) };
});

function podTone(status: string, isReady: boolean): StatusTone {
  if (status === "Running") return isReady ? "good" : "busy";
  if (status === "Completed" || status === "Succeeded") return "idle";
  const inProgress = /^(Pending|ContainerCreating|PodInitializing|Terminating|SchedulingGated|NotReady|Init:\d.*)$/;
  return inProgress.test(status) ? "busy" : "bad";
}

/** Returns the text that filters match against. */
export function searchText({ metadata }: KubeObject, ...more: readonly unknown[]): string {
  return [metadata.name, metadata.namespace, ...more, ...labelPairs(metadata.labels)].join(" ").toLowerCase();
}

export type NodeState = "ready" | "cordoned" | "notReady";

export function nodeState({ spec, status }: Node): { readonly state: NodeState; readonly tone: StatusTone } {
  if (!isConditionTrue(status?.conditions, "Ready")) return { state: "notReady", tone: "bad" };
  return spec?.unschedulable ? { state: "cordoned", tone: "busy" } : { state: "ready", tone: "good" };
}

export type Workload = Deployment | StatefulSet | DaemonSet | Job | CronJob;

const workloadTones = {
  ready: "good",
  updating: "busy",
  degraded: "busy",
  unavailable: "bad",
  stuck: "bad",
  paused: "idle",
  stopped: "idle",
  running: "busy",
  complete: "idle",
  failed: "bad",
  scheduled: "good",
} as const satisfies Record<string, StatusTone>;

export type WorkloadState = keyof typeof workloadTones;

export interface WorkloadSummary {
  readonly state: WorkloadState;
  readonly tone: StatusTone;
  /** Ready and desired pods, or for a Job, succeeded pods and required completions. Absent for a CronJob. */
  readonly pods?: readonly [have: number, want: number];
}

export function workloadSummary(kind: string, workload: Workload): WorkloadSummary {
  const { state, pods } =
    kind === "CronJob"
      ? ofCronJob(workload as CronJob)
      : kind === "Job"
        ? ofJob(workload as Job)
        : ofServer(kind, workload);
  return { state, tone: workloadTones[state], ...(pods ? { pods } : {}) };
}

type Progress = Omit<WorkloadSummary, "tone">;

function ofCronJob({ spec, status }: CronJob): Progress {
  return { state: spec?.suspend ? "paused" : status?.active?.length ? "running" : "scheduled" };
}

function ofJob({ spec, status }: Job): Progress {
  const pods = [status?.succeeded ?? 0, spec?.completions ?? 1] as const;
  if (isConditionTrue(status?.conditions, "Failed")) return { state: "failed", pods };
  if (isConditionTrue(status?.conditions, "Complete")) return { state: "complete", pods };
  return { state: spec?.suspend ? "paused" : "running", pods };
}

function ofServer(kind: string, workload: Workload): Progress {
  const { metadata, spec, status = {} } = workload as Deployment;
  const daemons = (workload as DaemonSet).status;
  const [want = 0, ready = 0, updated = 0, all = 0] =
    kind === "DaemonSet"
      ? [
          daemons?.desiredNumberScheduled,
          daemons?.numberReady,
          daemons?.updatedNumberScheduled,
          daemons?.currentNumberScheduled,
        ]
      : [
          spec?.replicas ?? 1,
          status.readyReplicas,
          kind === "ReplicaSet" ? status.replicas : status.updatedReplicas,
          status.replicas,
        ];
  const pods = [ready, want] as const;
  if (spec?.paused) return { state: "paused", pods };
  if (want === 0) return { state: "stopped", pods };
  if (status.conditions?.some(({ reason }) => reason === "ProgressDeadlineExceeded")) return { state: "stuck", pods };
  if (ready === 0) return { state: "unavailable", pods };
  if (updated < all || (status.observedGeneration ?? 0) < (metadata.generation ?? 0))
    return { state: "updating", pods };
  return { state: ready < want ? "degraded" : "ready", pods };
}

export const abbreviateDigests = (text: string): string => text.replaceAll(/@sha256:(\w{7})\w+/g, "@$1");

/** For display only. */
export const imagesOf = (template: PodTemplateSpec | undefined): readonly string[] =>
  template?.spec?.containers.map(({ image = "" }) => abbreviateDigests(image)) ?? [];

export const isPodCompleted = ({ status }: Pod): boolean => status?.phase === "Succeeded" || status?.phase === "Failed";

export const lastSeenMs = memoizeByIdentity(
  ({ series, lastTimestamp, eventTime, metadata }: Event): number =>
    parseTime(series?.lastObservedTime ?? lastTimestamp ?? eventTime ?? metadata.creationTimestamp) ?? 0,
);
