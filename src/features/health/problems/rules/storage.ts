/** Rules for PersistentVolumeClaims, released volumes and objects that are stuck terminating. */
import { isLocalVolume, type KubeObject, localVolumeNodeOf } from "#api/index.ts";
import { type CoreClusterState, withDescribeCommand, type RuleContext } from "#api/problems/index.ts";
import type { Namespace } from "#api/types/core.v1.ts";
import type { HealthFinding } from "../definitions.ts";

/** How long an object may exist after its deletionTimestamp. For pods, that timestamp includes the grace period. */
export const deletionMsMax = 120_000;

const withoutDefaultClass = {
  detail: "The claim names no StorageClass, and the cluster has no default class.",
  remedy:
    'Mark a class with the annotation storageclass.kubernetes.io/is-default-class=true. If the class "local" was deleted, restart the leader\'s agent to recreate it.',
};

export function* pvcProblems(
  { persistentVolumeClaims = [] }: CoreClusterState,
  context: RuleContext,
): Iterable<HealthFinding> {
  for (const { metadata, spec, status } of persistentVolumeClaims) {
    const claim = withDescribeCommand("PersistentVolumeClaim", metadata);
    if (status?.phase === "Lost") {
      yield { code: "ClaimLost", ...claim, parameters: { volume: spec?.volumeName ?? "" } };
    }
    const since = metadata.creationTimestamp;
    if (status?.phase !== "Pending" || !context.isOverdue(since)) continue;
    const detail = context.warningOf(metadata)?.message;
    // A claim that waits for its first pod has a class, no node, and no warning.
    const hasNode = metadata.annotations?.["volume.kubernetes.io/selected-node"] !== undefined;
    if (detail === undefined && spec?.storageClassName && !hasNode) continue;
    const hasNoClass = detail === undefined && spec?.storageClassName === undefined;
    yield { code: "ClaimNotBound", ...claim, since, detail, ...(hasNoClass && withoutDefaultClass) };
  }
}

export function* releasedVolumeProblems(
  { persistentVolumes = [] }: CoreClusterState,
  context: RuleContext,
): Iterable<HealthFinding> {
  for (const volume of persistentVolumes) {
    const { metadata, spec, status } = volume;
    const since = status?.lastPhaseTransitionTime;
    if (status?.phase !== "Released" || spec?.persistentVolumeReclaimPolicy !== "Delete") continue;
    // Events for cluster-scoped objects are in `default`.
    const event = context.warningOf({ ...metadata, namespace: "default" });
    if (event?.reason !== "VolumeFailedDelete" || !context.isOverdue(since)) continue;
    const node = isLocalVolume(volume) ? localVolumeNodeOf(volume) : undefined;
    yield {
      code: "VolumeNotDeleted",
      ...withDescribeCommand("PersistentVolume", metadata),
      node,
      since,
      detail: event.message,
    };
  }
}

const deletableKinds = {
  namespaces: "Namespace",
  nodes: "Node",
  deployments: "Deployment",
  statefulSets: "StatefulSet",
  daemonSets: "DaemonSet",
  jobs: "Job",
  services: "Service",
  ingresses: "Ingress",
  persistentVolumeClaims: "PersistentVolumeClaim",
} as const;

export function* deletionProblems(state: CoreClusterState, context: RuleContext): Iterable<HealthFinding> {
  for (const [key, kind] of Object.entries(deletableKinds)) {
    const objects: readonly KubeObject[] = state[key as keyof typeof deletableKinds] ?? [];
    for (const object of objects) {
      const { deletionTimestamp: since, finalizers = [] } = object.metadata;
      if (context.ageMs(since) < deletionMsMax) continue;
      const { spec, status }: Partial<Namespace> = kind === "Namespace" ? object : {};
      const blockers = (status?.conditions ?? []).filter((each) => each.status === "True");
      yield {
        code: "StuckTerminating",
        ...withDescribeCommand(kind, object.metadata),
        since,
        parameters: { finalizers: [...finalizers, ...(spec?.finalizers ?? [])].join(", ") },
        detail: blockers.map(({ message }) => message).join("; ") || undefined,
      };
    }
  }
}
