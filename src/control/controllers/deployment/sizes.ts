/** Computes ReplicaSet sizes during a rollout, within `maxSurge` and `maxUnavailable`. Pure. */
import { type Manifest, resolveIntOrPercent, semanticallyEqual } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";

export const desiredReplicasAnnotation = "deployment.kubernetes.io/desired-replicas";
export const maxReplicasAnnotation = "deployment.kubernetes.io/max-replicas";

/** The new replica count of each ReplicaSet that changes. */
export type ReplicaSetSizes = ReadonlyMap<Manifest<ReplicaSet>, number>;

export const replicasOf = (of: Deployment | Manifest<ReplicaSet>): number => of.spec?.replicas ?? 1;
export const availableReplicasOf = (of: Manifest<ReplicaSet>): number => of.status?.availableReplicas ?? 0;
/**
 * Available replicas, excluding pods that the ReplicaSet controller has yet to delete. Right after a scale-down, the
 * status still counts those pods as available, and relying on them would violate `maxUnavailable`.
 */
export const retainedAvailableReplicas = (of: Manifest<ReplicaSet>): number =>
  Math.min(availableReplicasOf(of), replicasOf(of));
export const totalReplicas = (of: readonly Manifest<ReplicaSet>[]): number => sum(of.map(replicasOf));
export const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

export function compareAge(a: Manifest<ReplicaSet>, b: Manifest<ReplicaSet>): number {
  const left = a.metadata.creationTimestamp ?? "";
  const right = b.metadata.creationTimestamp ?? "";
  if (left !== right) return left < right ? -1 : 1;
  return a.metadata.name < b.metadata.name ? -1 : 1;
}

export function isRollingUpdate(deployment: Deployment): boolean {
  return deployment.spec?.strategy?.type !== "Recreate";
}

export function maxSurgeOf(deployment: Deployment): number {
  return isRollingUpdate(deployment) ? fenceposts(deployment).surge : 0;
}

export function maxUnavailableOf(deployment: Deployment): number {
  if (!isRollingUpdate(deployment) || replicasOf(deployment) === 0) return 0;
  return Math.min(fenceposts(deployment).unavailable, replicasOf(deployment));
}

/**
 * `maxSurge` rounds up and `maxUnavailable` rounds down. If both are 0, one pod may be unavailable so that the rollout
 * can start.
 */
function fenceposts(deployment: Deployment): { readonly surge: number; readonly unavailable: number } {
  const { maxSurge = "25%", maxUnavailable = "25%" } = deployment.spec?.strategy?.rollingUpdate ?? {};
  const replicas = replicasOf(deployment);
  const surge = resolveIntOrPercent(maxSurge, replicas, "up") ?? 0;
  const unavailable = resolveIntOrPercent(maxUnavailable, replicas, "down") ?? 0;
  return surge === 0 && unavailable === 0 ? { surge, unavailable: 1 } : { surge, unavailable };
}

/** Returns the largest size currently allowed for the current template's ReplicaSet. */
export function newReplicaSetSize(
  deployment: Deployment,
  current: Manifest<ReplicaSet>,
  all: readonly Manifest<ReplicaSet>[],
): number {
  const wanted = replicasOf(deployment);
  const present = replicasOf(current);
  if (!isRollingUpdate(deployment) || present >= wanted) return wanted;
  const spare = wanted + maxSurgeOf(deployment) - totalReplicas(all);
  return spare <= 0 ? present : Math.min(wanted, present + spare);
}

/** Scales down old ReplicaSets: unavailable pods first, then as many available pods as `maxUnavailable` allows. */
export function oldReplicaSetSizes(
  deployment: Deployment,
  current: Manifest<ReplicaSet>,
  old: readonly Manifest<ReplicaSet>[],
): ReplicaSetSizes {
  const sizes = new Map<Manifest<ReplicaSet>, number>();
  const all = [...old, current];
  const minAvailable = replicasOf(deployment) - maxUnavailableOf(deployment);
  const newUnavailable = replicasOf(current) - retainedAvailableReplicas(current);
  const budget = totalReplicas(all) - minAvailable - newUnavailable;
  if (totalReplicas(old) === 0 || budget <= 0) return sizes;

  const sizeNow = (each: Manifest<ReplicaSet>) => sizes.get(each) ?? replicasOf(each);
  let unhealthy = budget;
  for (const each of [...old].sort(compareAge)) {
    const drop = Math.min(unhealthy, Math.max(0, replicasOf(each) - retainedAvailableReplicas(each)));
    if (drop > 0) sizes.set(each, sizeNow(each) - drop);
    unhealthy -= drop;
  }
  let healthy = sum(all.map(retainedAvailableReplicas)) - minAvailable;
  for (const each of [...old].sort(compareAge)) {
    const drop = Math.min(Math.max(0, healthy), sizeNow(each));
    if (drop > 0) sizes.set(each, sizeNow(each) - drop);
    healthy -= drop;
  }
  return sizes;
}

/**
 * Returns the sizes after `spec.replicas` changes or while paused. Scales the ReplicaSets without advancing the
 * rollout.
 */
export function proportionalReplicaCounts(
  deployment: Deployment,
  current: Manifest<ReplicaSet> | undefined,
  old: readonly Manifest<ReplicaSet>[],
): ReplicaSetSizes {
  const wanted = replicasOf(deployment);
  const all = current ? [...old, current] : [...old];
  const active = all.filter((each) => replicasOf(each) > 0);
  if (active.length <= 1) {
    const only = active[0] ?? current ?? [...old].sort(compareAge).at(-1);
    // A stale annotation must be updated even if the size is right, or the rollout would never continue.
    const isStale = only && (replicasOf(only) !== wanted || isScalingEvent(deployment, [only]));
    return isStale ? new Map([[only, wanted]]) : new Map();
  }
  if (current && isSaturated(deployment, current)) {
    return new Map(active.filter((each) => each !== current).map((each) => [each, 0]));
  }
  // With Recreate, the next step stops the old ReplicaSets. This step only updates their annotations.
  return isRollingUpdate(deployment)
    ? scaleInProportion(deployment, active)
    : new Map(active.map((each) => [each, replicasOf(each)]));
}

/** Reports whether `spec.replicas` has changed since the ReplicaSets were last scaled. */
export function isScalingEvent(deployment: Deployment, replicaSets: readonly Manifest<ReplicaSet>[]): boolean {
  return replicaSets.some((each) => {
    const noted = each.metadata.annotations?.[desiredReplicasAnnotation];
    return replicasOf(each) > 0 && noted !== undefined && noted !== String(replicasOf(deployment));
  });
}

/** Reports whether the current template's ReplicaSet already provides all desired replicas. */
function isSaturated(deployment: Deployment, current: Manifest<ReplicaSet>): boolean {
  const wanted = replicasOf(deployment);
  return (
    current.metadata.annotations?.[desiredReplicasAnnotation] === String(wanted) &&
    replicasOf(current) === wanted &&
    availableReplicasOf(current) === wanted
  );
}

/** Distributes a change in total replicas proportionally. The largest ReplicaSet absorbs the rounding error. */
function scaleInProportion(deployment: Deployment, active: readonly Manifest<ReplicaSet>[]): ReplicaSetSizes {
  const wanted = replicasOf(deployment);
  const allowed = wanted > 0 ? wanted + maxSurgeOf(deployment) : 0;
  const change = allowed - totalReplicas(active);
  const preferNewer = change > 0 ? -1 : 1;
  const bySize = [...active].sort((a, b) => replicasOf(b) - replicasOf(a) || preferNewer * compareAge(a, b));
  const sizes = new Map<Manifest<ReplicaSet>, number>();
  let shared = 0;
  for (const each of bySize) {
    const rest = change - shared;
    const fraction = change === 0 || rest === 0 ? 0 : fractionOf(deployment, each);
    const share = change > 0 ? Math.min(fraction, rest) : Math.max(fraction, rest);
    sizes.set(each, Math.max(0, replicasOf(each) + share));
    shared += share;
  }
  const largest = bySize[0];
  if (largest) sizes.set(largest, Math.max(0, sizes.get(largest)! + change - shared));
  return sizes;
}

/**
 * Returns how many replicas to add to or remove from the ReplicaSet so that it keeps its share of the Deployment's
 * total. The share is measured as of the last time that the Deployment was scaled.
 */
function fractionOf(deployment: Deployment, replicaSet: Manifest<ReplicaSet>): number {
  const wanted = replicasOf(deployment);
  if (wanted === 0) return -replicasOf(replicaSet);
  const before = Number(replicaSet.metadata.annotations?.[maxReplicasAnnotation]) || (deployment.status?.replicas ?? 0);
  if (before === 0) return 0;
  return Math.round((replicasOf(replicaSet) * (wanted + maxSurgeOf(deployment))) / before) - replicasOf(replicaSet);
}

/** Also records the Deployment's size in annotations, as the basis for the next proportional scaling. */
export function scaledReplicaSet(
  deployment: Deployment,
  replicaSet: Manifest<ReplicaSet>,
  replicas: number,
): Manifest<ReplicaSet> {
  const annotations = {
    ...replicaSet.metadata.annotations,
    [desiredReplicasAnnotation]: String(replicasOf(deployment)),
    [maxReplicasAnnotation]: String(replicasOf(deployment) + maxSurgeOf(deployment)),
  };
  const isSame =
    replicasOf(replicaSet) === replicas &&
    semanticallyEqual(annotations, replicaSet.metadata.annotations, "annotations");
  if (isSame) return replicaSet;
  return {
    ...replicaSet,
    metadata: { ...replicaSet.metadata, annotations },
    spec: { ...replicaSet.spec, replicas },
  };
}
