/** Matches a Deployment's templates to ReplicaSets, and assigns revision numbers. Pure. */
import { cloneJson } from "#lib/base/index.ts";
import { type Manifest, newControllerRef, podTemplateHash, rolloutGuardOf, semanticallyEqual } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import type { PodTemplateSpec } from "#api/types/core.v1.ts";
import { checksumsAnnotation } from "../config-restart/plan.ts";
import { compareAge, desiredReplicasAnnotation, maxReplicasAnnotation } from "./sizes.ts";

const hashLabel = "pod-template-hash";
export const revisionAnnotation = "deployment.kubernetes.io/revision";
export const revisionHistoryAnnotation = "deployment.kubernetes.io/revision-history";
/** ReplicaSet annotation with the canary analysis state: `step-N` or `failed`. See `canary-analysis.ts`. */
export const analysisAnnotation = "kubun.dev/canary-analysis";

/** Annotations that are not copied from the Deployment to its ReplicaSets. */
const ownAnnotations: ReadonlySet<string> = new Set([
  "kubectl.kubernetes.io/last-applied-configuration",
  revisionAnnotation,
  revisionHistoryAnnotation,
  desiredReplicasAnnotation,
  maxReplicasAnnotation,
  "deprecated.deployment.rollback.to",
  analysisAnnotation,
  checksumsAnnotation,
]);

/** Maximum length of the revision history annotation. */
const revisionHistoryLengthMax = 2000;
const nameLengthMax = 253;

export interface Revisions {
  /** The current template's ReplicaSet, if it exists. */
  readonly current: Manifest<ReplicaSet> | undefined;
  /** All other ReplicaSets, oldest first. */
  readonly old: readonly Manifest<ReplicaSet>[];
}

export function sortRevisions(deployment: Deployment, replicaSets: readonly Manifest<ReplicaSet>[]): Revisions {
  const byAge = [...replicaSets].sort(compareAge);
  // Several ReplicaSets can match the template after a manual copy or a change in defaults. Pick the oldest so that the
  // choice is stable.
  const current = byAge.find((each) => isSameTemplate(each.spec?.template, deployment.spec?.template));
  return { current, old: byAge.filter((each) => each !== current) };
}

function isSameTemplate(a: PodTemplateSpec | undefined, b: PodTemplateSpec | undefined): boolean {
  return semanticallyEqual(withoutTemplateHash(a), withoutTemplateHash(b));
}

export function withoutTemplateHash(template: PodTemplateSpec | undefined): PodTemplateSpec {
  const { [hashLabel]: _, ...labels } = template?.metadata?.labels ?? {};
  return { ...template, metadata: { ...template?.metadata, labels } };
}

export const revisionOf = ({ metadata }: Deployment | Manifest<ReplicaSet>): bigint =>
  parseRevision(metadata.annotations?.[revisionAnnotation]);

/** Revisions are 64-bit integers, and an adopted ReplicaSet can have any value. Unparsable text counts as 0. */
const parseRevision = (text = ""): bigint => (/^\d{1,19}$/.test(text) ? BigInt(text) : 0n);

export const compareRevisions = (a: Manifest<ReplicaSet>, b: Manifest<ReplicaSet>): number =>
  Number(revisionOf(a) - revisionOf(b)) || compareAge(a, b);

/** Returns a revision above all old ones, so that rolling back to an old template makes it the newest revision. */
export function nextRevision(old: readonly Manifest<ReplicaSet>[]): bigint {
  return old.map(revisionOf).reduce((highest, each) => (each > highest ? each : highest), 0n) + 1n;
}

export function newReplicaSet(deployment: Deployment, revision: bigint): Manifest<ReplicaSet> {
  const { name, namespace } = deployment.metadata;
  const template = cloneJson(deployment.spec?.template ?? {});
  const hash = podTemplateHash(template, deployment.status?.collisionCount);
  const labels = { ...template.metadata?.labels, [hashLabel]: hash };
  const selector = cloneJson(deployment.spec?.selector ?? {});
  const minReadySeconds = deployment.spec?.minReadySeconds;
  return {
    apiVersion: "apps/v1",
    kind: "ReplicaSet",
    metadata: {
      name: `${name.slice(0, nameLengthMax - hash.length - 1)}-${hash}`,
      namespace,
      labels,
      annotations: annotationsFor(deployment, {}, revision),
      ownerReferences: [newControllerRef(deployment, { apiVersion: "apps/v1", kind: "Deployment" })],
    },
    spec: {
      replicas: 0,
      ...(minReadySeconds ? { minReadySeconds } : {}),
      selector: { ...selector, matchLabels: { ...selector.matchLabels, [hashLabel]: hash } },
      template: { ...template, metadata: { ...template.metadata, labels } },
    },
  };
}

/** Returns the current template's ReplicaSet with updated annotations, or the same object if nothing changed. */
export function withRevisionAnnotations(
  deployment: Deployment,
  replicaSet: Manifest<ReplicaSet>,
  revision: bigint,
): Manifest<ReplicaSet> {
  const annotations = annotationsFor(deployment, replicaSet.metadata.annotations ?? {}, revision);
  const minReadySeconds = deployment.spec?.minReadySeconds ?? 0;
  const isSame =
    semanticallyEqual(annotations, replicaSet.metadata.annotations, "annotations") &&
    (replicaSet.spec?.minReadySeconds ?? 0) === minReadySeconds;
  if (isSame) return replicaSet;
  const spec = { ...replicaSet.spec, minReadySeconds };
  return { ...replicaSet, metadata: { ...replicaSet.metadata, annotations }, spec };
}

function annotationsFor(
  deployment: Deployment,
  present: Readonly<Record<string, string>>,
  revision: bigint,
): Record<string, string> {
  const copied = Object.entries(deployment.metadata.annotations ?? {}).filter(([key]) => !ownAnnotations.has(key));
  // The ReplicaSet controller reads this annotation from the ReplicaSet. When the annotation is removed from the
  // Deployment, remove it from the ReplicaSet too.
  const { "kubun.dev/replace-before-eviction": _, ...kept } = present;
  const annotations: Record<string, string> = { ...kept, ...Object.fromEntries(copied) };
  const old = present[revisionAnnotation];
  if (parseRevision(old) < revision) {
    annotations[revisionAnnotation] = String(revision);
    const isUnproven = old ? analysisAnnotation in present : revision > 1;
    if (isUnproven && rolloutGuardOf(deployment)) annotations[analysisAnnotation] = "step-0";
    if (old) annotations[revisionHistoryAnnotation] = withHistory(present[revisionHistoryAnnotation], old);
  }
  return annotations;
}

function withHistory(history: string | undefined, revision: string): string {
  const revisions = [...(history ? history.split(",") : []), revision];
  while (revisions.join(",").length > revisionHistoryLengthMax) revisions.shift();
  return revisions.join(",");
}
