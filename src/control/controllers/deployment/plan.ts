/**
 * Plans a Deployment's next step: create the ReplicaSet for a new template, scale ReplicaSets, or delete old ones. The
 * resulting watch events trigger the next step. Pure.
 */
import { workloadPredecessorsOf } from "#api/application/index.ts";
import { type Manifest, parseTime, rolloutGuardOf } from "#api/index.ts";
import type { Deployment, DeploymentCondition, DeploymentStatus, ReplicaSet } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { isPodTerminal } from "../shared/pods.ts";
import { isCanaryAvailable, canaryReplicaCounts, canaryAnalysisOf } from "./canary-analysis.ts";
import {
  compareRevisions,
  newReplicaSet,
  nextRevision,
  withRevisionAnnotations,
  revisionAnnotation,
  sortRevisions,
  type Revisions,
} from "./revisions.ts";
import {
  isRollingUpdate,
  isScalingEvent,
  replicasOf,
  scaledReplicaSet,
  newReplicaSetSize,
  proportionalReplicaCounts,
  oldReplicaSetSizes,
  type ReplicaSetSizes,
} from "./sizes.ts";
import {
  canaryConditions,
  newDeploymentCondition,
  calculateDeploymentStatus,
  progressDeadlineInMs,
  hasProgressDeadline,
  isDeploymentComplete,
  pauseConditions,
  rolloutStatus,
  withCondition,
} from "./status.ts";

export interface DeploymentInput {
  readonly deployment: Deployment;
  /** ReplicaSets controlled by the Deployment. */
  readonly replicaSets: readonly Manifest<ReplicaSet>[];
  readonly podsOf: (replicaSetUid: string) => readonly Pod[];
  readonly nowMs: number;
}

export interface DeploymentPlan {
  /** The ReplicaSet to create, at its initial size, if the template has none yet. */
  readonly create: Manifest<ReplicaSet> | undefined;
  readonly update: readonly ReplicaSetUpdate[];
  /** Old revisions beyond `revisionHistoryLimit`. */
  readonly remove: readonly Manifest<ReplicaSet>[];
  /** The new value of the Deployment's revision annotation, if it changes. */
  readonly revision: string | undefined;
  readonly status: DeploymentStatus;
  readonly requeueAfterMs: number | undefined;
}

export interface ReplicaSetUpdate {
  readonly replicaSet: Manifest<ReplicaSet>;
  /** The previous replica count. Equals the new count if only metadata changes. */
  readonly from: number;
}

export function planDeployment(input: DeploymentInput): DeploymentPlan {
  const { deployment, replicaSets, nowMs } = input;
  const revisions = sortRevisions(deployment, replicaSets);
  const analysis = canaryAnalysisOf(deployment, revisions);
  const watched =
    analysis && isCanaryAvailable(deployment, analysis) && !deployment.spec?.paused ? analysis.percent : undefined;
  const known = canaryConditions(deployment.status?.conditions ?? [], watched, nowMs);
  const draft: Draft = { input, conditions: pauseConditions(deployment, known, nowMs), revisions, original: new Map() };
  if (deployment.metadata.deletionTimestamp) return finish(draft, "counted");
  // The rollout guard is about to roll the template back.
  if (analysis?.step === "failed" && !deployment.spec?.paused) return finish(draft, "counted");
  const canary = deployment.spec?.paused ? undefined : planCanary(draft);
  if (canary) return canary;
  if (deployment.spec?.paused || isScalingEvent(deployment, replicaSets)) {
    const scaled = withSizes(withRefreshed(draft), (each) =>
      proportionalReplicaCounts(deployment, each.current, each.old),
    );
    return finish(scaled, "counted", deployment.spec?.paused ? cleanUp(deployment, scaled.revisions.old) : []);
  }
  if (!isRollingUpdate(deployment)) return planRecreate(draft);
  return awaitsFiles(input) ? { ...planRecreate(draft), requeueAfterMs: handoverSlackMs } : planRollingUpdate(draft);
}

/** A pod that outlasts its grace period by this much may be on a dead node. */
const handoverSlackMs = 5000;

/** Reports whether a pod still runs on the files that the template's pods take over. */
function awaitsFiles({ deployment, replicaSets, podsOf, nowMs }: DeploymentInput): boolean {
  const uids = new Set(workloadPredecessorsOf(deployment).map(({ uid }) => uid));
  const isAwaited = (pod: Pod): boolean =>
    uids.has(pod.metadata.uid) &&
    !isPodTerminal(pod) &&
    nowMs < (parseTime(pod.metadata.deletionTimestamp) ?? Infinity) + handoverSlackMs;
  return uids.size > 0 && replicaSets.some(({ metadata }) => podsOf(metadata.uid ?? "").some(isAwaited));
}

/** Returns undefined unless the current template is in a canary step. */
function planCanary(draft: Draft): DeploymentPlan | undefined {
  const { deployment } = draft.input;
  if (rolloutGuardOf(deployment) === undefined) return undefined;
  const ready = withCurrent(draft);
  const analysis = canaryAnalysisOf(deployment, ready.revisions);
  if (analysis?.percent === undefined) return undefined;
  const sized = withSizes(ready, ({ old }) => canaryReplicaCounts(deployment, analysis, old));
  if (ready.create === undefined) return finish(sized, "rollout");
  // The new ReplicaSet does not exist yet, so create it at this size instead of updating it.
  const create = sized.revisions.current!;
  return finish(
    { ...sized, create, original: new Map([...sized.original].filter(([to]) => to !== create)) },
    "rollout",
  );
}

function planRollingUpdate(draft: Draft): DeploymentPlan {
  const { deployment } = draft.input;
  const ready = withCurrent(draft);
  const grown = withCurrentScaled(ready);
  // A step scales either up or down, never both. `oldReplicaSetSizes`, which plans the scale-down, must see the stored
  // ReplicaSet sizes and not a scale-up that is only planned.
  if (hasResized(grown, ready)) return finish(grown, "rollout");
  const shrunk = withSizes(grown, ({ current, old }) =>
    current ? oldReplicaSetSizes(deployment, current, old) : new Map(),
  );
  if (hasResized(shrunk, grown)) return finish(shrunk, "rollout");
  return finish(shrunk, "rollout", cleanUpIfComplete(shrunk));
}

function planRecreate(draft: Draft): DeploymentPlan {
  const { podsOf } = draft.input;
  const known = withRefreshed(draft);
  const stopped = withSizes(
    known,
    ({ old }) => new Map(old.filter((each) => replicasOf(each) > 0).map((each) => [each, 0])),
  );
  if (hasResized(stopped, known)) return finish(stopped, "rollout");
  const isRunning = (each: Manifest<ReplicaSet>) =>
    (each.status?.replicas ?? 0) > 0 || podsOf(each.metadata.uid ?? "").some((pod) => !isPodTerminal(pod));
  if (known.revisions.old.some(isRunning)) return finish(known, "rollout");
  const ready = withCurrent(known);
  const grown = withCurrentScaled(ready);
  return finish(grown, "rollout", hasResized(grown, ready) ? [] : cleanUpIfComplete(grown));
}

/** A plan under construction: the modified ReplicaSets and the stored objects they were derived from. */
interface Draft {
  readonly input: DeploymentInput;
  readonly conditions: readonly DeploymentCondition[];
  readonly revisions: Revisions;
  /** Maps each modified ReplicaSet to its stored version. */
  readonly original: ReadonlyMap<Manifest<ReplicaSet>, Manifest<ReplicaSet>>;
  readonly create?: Manifest<ReplicaSet>;
}

/** Adds a ReplicaSet for the current template if there is none, as large as `maxSurge` allows. */
function withCurrent(draft: Draft): Draft {
  const known = withRefreshed(draft);
  if (known.revisions.current) return known;
  const { deployment, nowMs } = draft.input;
  const { old } = known.revisions;
  const empty = newReplicaSet(deployment, nextRevision(old));
  const create = scaledReplicaSet(deployment, empty, newReplicaSetSize(deployment, empty, [...old, empty]));
  const message = `Created new replica set ${JSON.stringify(create.metadata.name)}`;
  const conditions = hasProgressDeadline(deployment)
    ? withCondition(
        known.conditions,
        newDeploymentCondition("Progressing", "True", "NewReplicaSetCreated", message),
        nowMs,
      )
    : known.conditions;
  return { ...known, conditions, create, revisions: { current: create, old } };
}

/** Updates the revision, annotations and minReadySeconds of the current template's ReplicaSet, if it exists. */
function withRefreshed(draft: Draft): Draft {
  const { deployment, nowMs } = draft.input;
  const { current, old } = draft.revisions;
  if (!current) return draft;
  const next = withRevisionAnnotations(deployment, current, nextRevision(old));
  const isNoted = draft.conditions.some((each) => each.type === "Progressing");
  const message = `Found new replica set ${JSON.stringify(current.metadata.name)}`;
  const conditions =
    hasProgressDeadline(deployment) && !isNoted
      ? withCondition(
          draft.conditions,
          newDeploymentCondition("Progressing", "True", "FoundNewReplicaSet", message),
          nowMs,
        )
      : draft.conditions;
  return replaced({ ...draft, conditions }, current, next);
}

/** Scales the current template's ReplicaSet as far as the strategy allows, unless it has yet to be created. */
function withCurrentScaled(draft: Draft): Draft {
  const { current, old } = draft.revisions;
  if (!current || draft.create) return draft;
  const size = newReplicaSetSize(draft.input.deployment, current, [...old, current]);
  return size === replicasOf(current) ? draft : withSizes(draft, () => new Map([[current, size]]));
}

function withSizes(draft: Draft, decide: (revisions: Revisions) => ReplicaSetSizes): Draft {
  let next = draft;
  for (const [replicaSet, replicas] of decide(draft.revisions)) {
    next = replaced(next, replicaSet, scaledReplicaSet(draft.input.deployment, replicaSet, replicas));
  }
  return next;
}

function replaced(draft: Draft, from: Manifest<ReplicaSet>, to: Manifest<ReplicaSet>): Draft {
  if (from === to) return draft;
  const swap = (each: Manifest<ReplicaSet>) => (each === from ? to : each);
  const { current, old } = draft.revisions;
  const original = new Map(draft.original);
  original.set(to, original.get(from) ?? from);
  original.delete(from);
  return { ...draft, original, revisions: { current: current && swap(current), old: old.map(swap) } };
}

function hasResized(after: Draft, before: Draft): boolean {
  const sizes = ({ revisions: { current, old } }: Draft) => [...old, ...(current ? [current] : [])].map(replicasOf);
  const left = sizes(after);
  return sizes(before).some((size, index) => size !== left[index]);
}

function finish(
  draft: Draft,
  kind: "counted" | "rollout",
  remove: readonly Manifest<ReplicaSet>[] = [],
): DeploymentPlan {
  const { input, conditions, revisions, create, original } = draft;
  const { deployment, nowMs } = input;
  const { current, old } = revisions;
  const all = current ? [...old, current] : [...old];
  const statusInput = { deployment, current, all, nowMs };
  const status =
    kind === "rollout" ? rolloutStatus(statusInput, conditions) : calculateDeploymentStatus(statusInput, conditions);
  const revision = current?.metadata.annotations?.[revisionAnnotation];
  return {
    create,
    update: [...original].map(([replicaSet, from]) => ({ replicaSet, from: replicasOf(from) })),
    remove,
    revision: revision !== deployment.metadata.annotations?.[revisionAnnotation] ? revision : undefined,
    status,
    requeueAfterMs: progressDeadlineInMs(deployment, status, nowMs),
  };
}

function cleanUpIfComplete({ input: { deployment, nowMs }, revisions: { current, old }, conditions }: Draft) {
  const all = current ? [...old, current] : old;
  const status = calculateDeploymentStatus({ deployment, current, all, nowMs }, conditions);
  // Keep old revisions during canary analysis, because a rollback needs them.
  return isDeploymentComplete(deployment, status) && !canaryAnalysisOf(deployment, { current, old })
    ? cleanUp(deployment, old)
    : [];
}

/** Returns the oldest ReplicaSets beyond `revisionHistoryLimit`, skipping any that still have pods. */
function cleanUp(deployment: Deployment, old: readonly Manifest<ReplicaSet>[]): readonly Manifest<ReplicaSet>[] {
  const limit = deployment.spec?.revisionHistoryLimit;
  if (limit === undefined || limit === null) return [];
  const kept = old.filter((each) => !each.metadata.deletionTimestamp);
  const surplus = Math.max(0, kept.length - limit);
  const byRevision = [...kept].sort(compareRevisions);
  return byRevision.slice(0, surplus).filter((each) => {
    const isSettled = (each.metadata.generation ?? 0) <= (each.status?.observedGeneration ?? 0);
    return isSettled && replicasOf(each) === 0 && (each.status?.replicas ?? 0) === 0;
  });
}
