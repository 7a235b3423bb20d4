/**
 * Decides which StatefulSet pods to create and delete, and computes the status. Pure.
 *
 * By default, it takes one step at a time: pods are created in ascending ordinal order, each once its predecessors are
 * available, and deleted in descending order. With `podManagementPolicy: Parallel`, all steps happen concurrently and a
 * rollout respects `maxUnavailable`.
 */
import { type Draft, type Manifest, resolveIntOrPercent } from "#api/index.ts";
import type { ControllerRevision, StatefulSet, StatefulSetStatus } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { podRevisionLabel } from "../shared/revision-plan.ts";
import { availableInMs, isPodReady, isPodTerminal } from "../shared/pods.ts";
import { isCondemnedPod, newStatefulSetPod, ordinalOf, replicasOf, startOrdinalOf } from "./members.ts";

export interface StatefulSetInput {
  readonly statefulSet: StatefulSet;
  /** Pods controlled by the StatefulSet, including terminating pods. */
  readonly pods: readonly Pod[];
  /** The revision for pods below the partition. */
  readonly current: Manifest<ControllerRevision>;
  /** The revision of the current template. */
  readonly update: Manifest<ControllerRevision>;
  readonly nowMs: number;
}

export interface StatefulSetPlan extends PodsPlan {
  readonly status: StatefulSetStatus;
  /**
   * Time until a ready pod has been ready for `minReadySeconds` and becomes available. No watch event occurs at that
   * moment, so the controller needs a timer.
   */
  readonly requeueAfterMs?: number;
}

export function planStatefulSet(input: StatefulSetInput): StatefulSetPlan {
  const { pods, nowMs } = input;
  const waits = pods.map((pod) => availableInMs(pod, minReadySecondsOf(input), nowMs) ?? 0).filter((each) => each > 0);
  const changes = planPods(input);
  return {
    ...changes,
    status: planStatus(input, new Set(changes.remove)),
    ...(waits.length > 0 ? { requeueAfterMs: Math.min(...waits) } : {}),
  };
}

interface PodsPlan {
  readonly create: readonly Draft<Pod>[];
  readonly remove: readonly Pod[];
  /** Set while surplus pods must stay, because a desired pod is unavailable. */
  readonly isScaleDownBlocked?: true;
}

/** Maximum pods created per plan, regardless of `replicas`. Their watch events trigger the next plan. */
const createMax = 500;

const nothing: PodsPlan = { create: [], remove: [] };

function planPods(input: StatefulSetInput): PodsPlan {
  const { statefulSet } = input;
  if (statefulSet.metadata.deletionTimestamp) return nothing;
  const { wanted, surplus } = byOrdinal(input);
  const isOrdered = statefulSet.spec?.podManagementPolicy !== "Parallel";
  const create: Draft<Pod>[] = [];
  const remove: Pod[] = [];
  const endOrdinal = startOrdinalOf(statefulSet) + replicasOf(statefulSet);
  for (let ordinal = startOrdinalOf(statefulSet); ordinal < endOrdinal && create.length < createMax; ordinal++) {
    const pod = wanted.get(ordinal);
    if (!pod) create.push(newStatefulSetPod(statefulSet, revisionFor(input, ordinal), ordinal));
    // Replace even a pod that succeeded, because StatefulSet pods are meant to run indefinitely.
    else if (isPodTerminal(pod) && !isTerminating(pod)) remove.push(pod);
    else if (isAvailable(input, pod)) continue;
    if (isOrdered) return { create, remove, isScaleDownBlocked: true };
  }
  if (isOrdered && surplus.length > 0) return { create, remove: nextSurplus(input, surplus) };
  remove.push(...surplus.filter((pod) => !isTerminating(pod)));
  return { create, remove: [...remove, ...planUpdate(input, wanted)] };
}

/**
 * Returns the pod with the highest ordinal if it can be deleted now. If that pod and another are both unavailable, the
 * application may be degraded, so scaling down waits.
 */
function nextSurplus(input: StatefulSetInput, [highest, ...others]: readonly Pod[]): readonly Pod[] {
  if (!highest || isTerminating(highest)) return [];
  return isAvailable(input, highest) || others.every((pod) => isAvailable(input, pod)) ? [highest] : [];
}

/** Returns desired pods by ordinal, and surplus pods in descending ordinal order. */
function byOrdinal({ statefulSet, pods }: StatefulSetInput) {
  const wanted = new Map<number, Pod>();
  const surplus: Pod[] = [];
  for (const pod of pods) {
    if (isCondemnedPod(statefulSet, pod)) surplus.push(pod);
    else wanted.set(ordinalOf(statefulSet, pod)!, pod);
  }
  surplus.sort((a, b) => ordinalOf(statefulSet, b)! - ordinalOf(statefulSet, a)!);
  return { wanted, surplus };
}

/**
 * A pod below the partition is recreated from its old revision. Without `rollingUpdate`, so is a pod that the rollout
 * has not reached.
 */
function revisionFor(
  { statefulSet, current, update }: StatefulSetInput,
  ordinal: number,
): Manifest<ControllerRevision> {
  const { type, rollingUpdate } = statefulSet.spec?.updateStrategy ?? {};
  const oldCount =
    type === "RollingUpdate" && !rollingUpdate ? (statefulSet.status?.currentReplicas ?? 0) : partitionOf(statefulSet);
  return ordinal < startOrdinalOf(statefulSet) + oldCount ? current : update;
}

function partitionOf({ spec }: StatefulSet): number {
  return spec?.updateStrategy?.type === "RollingUpdate" ? (spec.updateStrategy.rollingUpdate?.partition ?? 0) : 0;
}

/**
 * Returns the outdated pods that can be deleted now, in descending ordinal order. Deleting an already unavailable pod
 * does not use up the `maxUnavailable` budget.
 */
function planUpdate(input: StatefulSetInput, members: ReadonlyMap<number, Pod>): readonly Pod[] {
  const { statefulSet, update } = input;
  const { type, rollingUpdate } = statefulSet.spec?.updateStrategy ?? {};
  if (type === "OnDelete") return [];
  const wished = resolveIntOrPercent(rollingUpdate?.maxUnavailable ?? 1, replicasOf(statefulSet), "down") ?? 1;
  const available = [...members.values()].filter((pod) => isAvailable(input, pod)).length;
  let budget = Math.max(1, wished) - (replicasOf(statefulSet) - available);
  const remove: Pod[] = [];
  for (const [ordinal, pod] of [...members].sort(([a], [b]) => b - a)) {
    if (ordinal < startOrdinalOf(statefulSet) + partitionOf(statefulSet)) break;
    if (isTerminating(pod) || isPodTerminal(pod) || revisionOf(pod) === update.metadata.name) continue;
    if (isAvailable(input, pod) && --budget < 0) continue;
    remove.push(pod);
  }
  return remove;
}

/** `removed` pods count for no revision, because they may be gone before `revisionFor` next reads the status. */
function planStatus(input: StatefulSetInput, removed: ReadonlySet<Pod>): StatefulSetStatus {
  const { statefulSet, pods, current, update } = input;
  const staying = pods.filter((pod) => !isTerminating(pod) && !removed.has(pod));
  const countOf = (revision: Manifest<ControllerRevision>) =>
    staying.filter((pod) => revisionOf(pod) === revision.metadata.name).length;
  const ready = pods.filter((pod) => pod.status?.phase === "Running" && isPodReady(pod));
  const updatedReplicas = countOf(update);
  const all = replicasOf(statefulSet);
  const isRolledOut = [pods.length, ready.length, updatedReplicas].every((each) => each === all);
  const { collisionCount = 0, conditions } = statefulSet.status ?? {};
  return {
    observedGeneration: statefulSet.metadata.generation,
    replicas: pods.length,
    readyReplicas: ready.length,
    availableReplicas: ready.filter((pod) => availableInMs(pod, minReadySecondsOf(input), input.nowMs) === 0).length,
    currentReplicas: isRolledOut ? updatedReplicas : countOf(current),
    updatedReplicas,
    currentRevision: isRolledOut ? update.metadata.name : current.metadata.name,
    updateRevision: update.metadata.name,
    collisionCount,
    ...(conditions ? { conditions } : {}),
  };
}

const isTerminating = (pod: Pod): boolean => pod.metadata.deletionTimestamp !== undefined;

function isAvailable(input: StatefulSetInput, pod: Pod): boolean {
  return !isTerminating(pod) && availableInMs(pod, minReadySecondsOf(input), input.nowMs) === 0;
}

const minReadySecondsOf = ({ statefulSet }: StatefulSetInput): number => statefulSet.spec?.minReadySeconds ?? 0;

const revisionOf = (pod: Pod): string | undefined => pod.metadata.labels?.[podRevisionLabel];
