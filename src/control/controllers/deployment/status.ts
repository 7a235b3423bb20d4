/** A Deployment's status: counts, and the conditions Available, Progressing and ReplicaFailure. Pure. */
import { findCondition, formatTime, type Manifest, parseTime } from "#api/index.ts";
import type { Deployment, DeploymentCondition, DeploymentStatus, ReplicaSet } from "#api/types/apps.v1.ts";
import { availableReplicasOf, maxUnavailableOf, replicasOf, sum, totalReplicas } from "./sizes.ts";

/** The largest int32 means "no deadline", as upstream. */
const noDeadline = 2 ** 31 - 1;
const canaryReason = "CanaryRunning";

export interface DeploymentStatusInput {
  readonly deployment: Deployment;
  readonly current: Manifest<ReplicaSet> | undefined;
  readonly all: readonly Manifest<ReplicaSet>[];
  readonly nowMs: number;
}

type Conditions = readonly DeploymentCondition[];
type NewCondition = Required<Pick<DeploymentCondition, "type" | "status" | "reason" | "message">>;

export function hasProgressDeadline(deployment: Deployment): boolean {
  const seconds = deployment.spec?.progressDeadlineSeconds;
  return seconds !== undefined && seconds !== null && seconds !== noDeadline;
}

const deadlineMsOf = (deployment: Deployment): number =>
  (deployment.spec?.progressDeadlineSeconds ?? noDeadline) * 1000;

/**
 * Computes the replica counts and the Available condition. `conditions` includes the changes made earlier in this
 * reconcile.
 */
export function calculateDeploymentStatus(input: DeploymentStatusInput, conditions: Conditions): DeploymentStatus {
  const { deployment, current, all, nowMs } = input;
  const available = sum(all.map(availableReplicasOf));
  const { collisionCount } = deployment.status ?? {};
  const hasMinimum = available >= replicasOf(deployment) - maxUnavailableOf(deployment);
  const availability: NewCondition = hasMinimum
    ? newDeploymentCondition("Available", "True", "MinimumReplicasAvailable", "Deployment has minimum availability.")
    : newDeploymentCondition(
        "Available",
        "False",
        "MinimumReplicasUnavailable",
        "Deployment does not have minimum availability.",
      );
  return {
    observedGeneration: deployment.metadata.generation,
    replicas: sum(all.map((each) => each.status?.replicas ?? 0)),
    updatedReplicas: current?.status?.replicas ?? 0,
    readyReplicas: sum(all.map((each) => each.status?.readyReplicas ?? 0)),
    availableReplicas: available,
    unavailableReplicas: Math.max(0, totalReplicas(all) - available),
    terminatingReplicas: sum(all.map((each) => each.status?.terminatingReplicas ?? 0)),
    ...(collisionCount === undefined ? {} : { collisionCount }),
    conditions: [...withCondition(conditions, availability, nowMs)],
  };
}

/** Returns the status after a rollout step, including the Progressing and ReplicaFailure conditions. */
export function rolloutStatus(input: DeploymentStatusInput, before: Conditions): DeploymentStatus {
  const { deployment, nowMs } = input;
  const status = calculateDeploymentStatus(
    input,
    hasProgressDeadline(deployment) ? before : without(before, "Progressing"),
  );
  const progressing = findCondition(status.conditions, "Progressing");
  const wasComplete = status.replicas === status.updatedReplicas && progressing?.reason === "NewReplicaSetAvailable";
  let conditions: Conditions = status.conditions ?? [];
  if (hasProgressDeadline(deployment) && !wasComplete) conditions = progressed(input, status, conditions);
  const failure = replicaFailure(input);
  conditions = failure ? withCondition(conditions, failure, nowMs) : without(conditions, "ReplicaFailure");
  return { ...status, conditions: [...conditions] };
}

function progressed(input: DeploymentStatusInput, status: DeploymentStatus, conditions: Conditions): Conditions {
  const { deployment, nowMs } = input;
  const name = subject(input);
  if (isDeploymentComplete(deployment, status)) {
    const message = `${name} has successfully progressed.`;
    return withCondition(
      conditions,
      newDeploymentCondition("Progressing", "True", "NewReplicaSetAvailable", message),
      nowMs,
    );
  }
  if (isProgressing(deployment.status, status)) {
    const next = newDeploymentCondition("Progressing", "True", "ReplicaSetUpdated", `${name} is progressing.`);
    const known = findCondition(conditions, "Progressing");
    const at = formatTime(nowMs);
    // Progress resets the deadline, so bump the update time even if the status and reason are unchanged.
    const lastTransitionTime = known?.status === "True" ? known.lastTransitionTime : at;
    return [...without(conditions, "Progressing"), { ...next, lastUpdateTime: at, lastTransitionTime }];
  }
  if (hasTimedOut(deployment, conditions, nowMs)) {
    const message = `${name} has timed out progressing.`;
    return withCondition(
      conditions,
      newDeploymentCondition("Progressing", "False", "ProgressDeadlineExceeded", message),
      nowMs,
    );
  }
  return conditions;
}

function subject({ deployment, current }: DeploymentStatusInput): string {
  return current
    ? `ReplicaSet ${JSON.stringify(current.metadata.name)}`
    : `Deployment ${JSON.stringify(deployment.metadata.name)}`;
}

export function isDeploymentComplete(deployment: Deployment, status: DeploymentStatus): boolean {
  const wanted = replicasOf(deployment);
  return (
    status.updatedReplicas === wanted &&
    status.replicas === wanted &&
    status.availableReplicas === wanted &&
    (status.observedGeneration ?? 0) >= (deployment.metadata.generation ?? 0)
  );
}

function isProgressing(old: DeploymentStatus | undefined, next: DeploymentStatus): boolean {
  const oldOnes = (of: DeploymentStatus | undefined) => (of?.replicas ?? 0) - (of?.updatedReplicas ?? 0);
  return (
    (next.updatedReplicas ?? 0) > (old?.updatedReplicas ?? 0) ||
    oldOnes(next) < oldOnes(old) ||
    (next.readyReplicas ?? 0) > (old?.readyReplicas ?? 0) ||
    (next.availableReplicas ?? 0) > (old?.availableReplicas ?? 0)
  );
}

function hasTimedOut(deployment: Deployment, conditions: Conditions, nowMs: number): boolean {
  const progressing = findCondition(conditions, "Progressing");
  if (!progressing || progressing.reason === "NewReplicaSetAvailable" || progressing.reason === canaryReason)
    return false;
  if (progressing.reason === "ProgressDeadlineExceeded") return true;
  const sinceMs = parseTime(progressing.lastUpdateTime) ?? nowMs;
  return nowMs > sinceMs + deadlineMsOf(deployment);
}

/** Returns the time until the progress deadline. No watch event signals its expiry. */
export function progressDeadlineInMs(
  deployment: Deployment,
  status: DeploymentStatus,
  nowMs: number,
): number | undefined {
  const progressing = findCondition(status.conditions, "Progressing");
  if (!hasProgressDeadline(deployment) || deployment.spec?.paused || !progressing) return undefined;
  if (progressing.reason === canaryReason || progressing.reason === "NewReplicaSetAvailable") return undefined;
  if (isDeploymentComplete(deployment, status) || progressing.reason === "ProgressDeadlineExceeded") return undefined;
  const sinceMs = parseTime(progressing.lastUpdateTime) ?? nowMs;
  // Condition timestamps are truncated to seconds, so add one second to be sure that the deadline has passed.
  return Math.max(0, sinceMs + deadlineMsOf(deployment) - nowMs) + 1000;
}

/** Pausing suspends the progress deadline, and resuming resets it. */
export function pauseConditions(deployment: Deployment, conditions: Conditions, nowMs: number): Conditions {
  const progressing = findCondition(conditions, "Progressing");
  if (!hasProgressDeadline(deployment) || progressing?.reason === "ProgressDeadlineExceeded") return conditions;
  const isPausedKnown = progressing?.reason === "DeploymentPaused";
  if (deployment.spec?.paused && !isPausedKnown) {
    return withCondition(
      conditions,
      newDeploymentCondition("Progressing", "Unknown", "DeploymentPaused", "Deployment is paused"),
      nowMs,
    );
  }
  if (!deployment.spec?.paused && isPausedKnown) {
    return withCondition(
      conditions,
      newDeploymentCondition("Progressing", "Unknown", "DeploymentResumed", "Deployment is resumed"),
      nowMs,
    );
  }
  return conditions;
}

/**
 * Suspends the progress deadline while the canary pods are available and receive `percent` of the requests, and
 * restarts the deadline afterward.
 */
export function canaryConditions(conditions: Conditions, percent: number | undefined, nowMs: number): Conditions {
  const known = findCondition(conditions, "Progressing");
  if (percent === undefined) {
    const next = newDeploymentCondition(
      "Progressing",
      "True",
      "ReplicaSetUpdated",
      "The new ReplicaSet is progressing.",
    );
    return known?.reason === canaryReason ? withCondition(conditions, next, nowMs) : conditions;
  }
  const message = `The new ReplicaSet gets ${percent}% of the requests.`;
  if (known === undefined || known.message === message) return conditions;
  return withCondition(
    without(conditions, "Progressing"),
    newDeploymentCondition("Progressing", "True", canaryReason, message),
    nowMs,
  );
}

function replicaFailure({ current, all }: DeploymentStatusInput): NewCondition | undefined {
  const failureOf = (of: Manifest<ReplicaSet> | undefined) => findCondition(of?.status?.conditions, "ReplicaFailure");
  const failure = failureOf(current) ?? all.map(failureOf).find((each) => each !== undefined);
  return (
    failure &&
    newDeploymentCondition("ReplicaFailure", failure.status ?? "", failure.reason ?? "", failure.message ?? "")
  );
}

export function newDeploymentCondition(type: string, status: string, reason: string, message: string): NewCondition {
  return { type, status, reason, message };
}

/** Updates a condition only if its status or reason changed. The transition time changes only with the status. */
export function withCondition(conditions: Conditions, next: NewCondition, nowMs: number): Conditions {
  const known = findCondition(conditions, next.type);
  if (known?.status === next.status && known.reason === next.reason) return conditions;
  const at = formatTime(nowMs);
  const lastTransitionTime = known?.status === next.status ? known.lastTransitionTime : at;
  return [...without(conditions, next.type), { ...next, lastUpdateTime: at, lastTransitionTime }];
}

function without(conditions: Conditions, type: string): Conditions {
  return conditions.filter((each) => each.type !== type);
}
