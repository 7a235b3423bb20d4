/**
 * Canary analysis state. A new revision of a guarded Deployment is under analysis until it has run successfully for a
 * set time. An annotation on its ReplicaSet tracks progress, and a ReplicaSet without the annotation is considered
 * stable. Pure.
 *
 * ```
 * step-0 ──► step-1 ──► … ──► full rollout ──► (no annotation)        one step per canary percentage
 *    └──────────┴──────────────────┴──► failed ──► step-0, if a user reapplies the same template
 * ```
 */
import { type Manifest, type RolloutGuard, rolloutGuardOf } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import { compareRevisions, type Revisions, analysisAnnotation } from "./revisions.ts";
import { isRollingUpdate, replicasOf, type ReplicaSetSizes, retainedAvailableReplicas } from "./sizes.ts";

export interface CanaryAnalysis {
  readonly guard: RolloutGuard;
  readonly replicaSet: Manifest<ReplicaSet>;
  /** The stable revision to roll back to. */
  readonly fallback: Manifest<ReplicaSet>;
  readonly step: number | "failed";
  /** The new revision's share of requests. Undefined if there are no canary steps or all have passed. */
  readonly percent: number | undefined;
}

export const analysisStateOf = ({ metadata }: Manifest<ReplicaSet>): string | undefined =>
  metadata.annotations?.[analysisAnnotation];

/** Returns undefined if the current revision is not under analysis or there is no stable revision to roll back to. */
export function canaryAnalysisOf(deployment: Deployment, { current, old }: Revisions): CanaryAnalysis | undefined {
  const guard = rolloutGuardOf(deployment);
  const state = current && analysisStateOf(current);
  if (guard === undefined || current === undefined || state === undefined) return undefined;
  const fallback = old
    .filter((each) => analysisStateOf(each) === undefined)
    .toSorted(compareRevisions)
    .at(-1);
  if (fallback === undefined) return undefined;
  // If an old ReplicaSet has a higher revision than the failed ReplicaSet, a user has reapplied the failed template, so
  // the earlier failure no longer counts.
  const hasFailed = state === "failed" && old.every((each) => compareRevisions(each, current) < 0);
  const step = hasFailed ? "failed" : Number(/^step-(\d+)$/.exec(state)?.[1] ?? 0);
  const hasCanary = isRollingUpdate(deployment) && replicasOf(deployment) > 0;
  const percent = hasCanary && step !== "failed" ? guard.canaryPercents[step] : undefined;
  return { guard, replicaSet: current, fallback, step, percent };
}

/**
 * Canary pods run in addition to the stable revision, which stays at full size, so a rollback does not need to start
 * any pods.
 */
export function canaryReplicaCounts(
  deployment: Deployment,
  analysis: CanaryAnalysis,
  old: readonly Manifest<ReplicaSet>[],
): ReplicaSetSizes {
  const wanted = replicasOf(deployment);
  // Abandoned canaries keep their pods until the stable revision is fully available.
  const others = retainedAvailableReplicas(analysis.fallback) >= wanted ? old : [];
  return new Map([
    ...others.map((each) => [each, 0] as const),
    [analysis.fallback, wanted],
    [analysis.replicaSet, canaryReplicas(deployment, analysis)],
  ]);
}

const canaryReplicas = (deployment: Deployment, { percent = 100 }: CanaryAnalysis): number =>
  Math.ceil((replicasOf(deployment) * percent) / 100);

export const isCanaryAvailable = (deployment: Deployment, analysis: CanaryAnalysis): boolean =>
  analysis.percent !== undefined &&
  retainedAvailableReplicas(analysis.replicaSet) >= canaryReplicas(deployment, analysis);
