/** Rules for PersistentVolumeClaims, released volumes and objects that are stuck terminating. */
import {
  type Draft,
  isLocalVolume,
  keyOf,
  type KubeObject,
  localVolumeDriver,
  localVolumeNodeOf,
  pvcKeysOf,
} from "#api/index.ts";
import { type CoreClusterState, withDescribeCommand, type RuleContext } from "#api/problems/index.ts";
import type { Namespace, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import type { HealthFinding } from "../definitions.ts";

/** How long an object may exist after its deletionTimestamp. For pods, that timestamp includes the grace period. */
export const deletionMsMax = 120_000;

const withoutDefaultClass = {
  detail: "The claim names no StorageClass, and the cluster has no default class.",
  remedy:
    'Mark a class with the annotation storageclass.kubernetes.io/is-default-class=true. If the class "local" was deleted, restart the leader\'s agent to recreate it.',
};

export function* pvcProblems(state: CoreClusterState, context: RuleContext): Iterable<HealthFinding> {
  const { persistentVolumeClaims = [], persistentVolumes = [], pods = [] } = state;
  const awaited = new Set(pods.filter(({ status }) => status?.phase === "Pending").flatMap(pvcKeysOf));
  const classesWithVolumes = new Set(persistentVolumes.map(({ spec }) => spec?.storageClassName));
  for (const claim of persistentVolumeClaims) {
    const { metadata, spec, status } = claim;
    const common = withDescribeCommand("PersistentVolumeClaim", metadata);
    if (status?.phase === "Lost") {
      yield { code: "ClaimLost", ...common, parameters: { volume: spec?.volumeName ?? "" } };
    }

    const since = metadata.creationTimestamp;
    if (status?.phase !== "Pending" || !context.isOverdue(since)) continue;
    const cause = unboundCause(claim, state, context);
    if (cause === undefined) continue;

    // Volumes that are created by hand often name a class that does not exist, such as "manual".
    const isStatic = cause.code === "StorageClassMissing" && classesWithVolumes.has(spec?.storageClassName);
    const severity = awaited.has(keyOf(claim)) ? "critical" : "warning";
    yield { ...common, since, severity, ...(isStatic ? { code: "NoMatchingVolume" } : cause) };
  }
}

/** Returns undefined for a claim that waits for its first pod. */
function unboundCause(
  { metadata, spec = {} }: PersistentVolumeClaim,
  { storageClasses }: CoreClusterState,
  context: RuleContext,
): Omit<HealthFinding, "object"> | undefined {
  const { annotations = {} } = metadata;
  if (spec.volumeName) {
    const mismatch = context.warningOf(metadata, ["VolumeMismatch", "FailedBinding"])?.message;
    return { code: "NoMatchingVolume", detail: mismatch ?? `The claim asks for the volume ${spec.volumeName}.` };
  }

  const storageClass = annotations["volume.beta.kubernetes.io/storage-class"] ?? spec.storageClassName;
  if (storageClass === undefined) return { code: "ClaimNotBound", ...withoutDefaultClass };
  if (storageClass === "") return { code: "NoMatchingVolume" };

  // A user who may not list StorageClasses can still read the binder's Event.
  const failure = context.warningOf(metadata, ["ProvisioningFailed"])?.message;
  const wasClassMissing = failure === `storageclass.storage.k8s.io "${storageClass}" not found`;
  const found = storageClasses?.find((each) => each.metadata.name === storageClass);
  if (storageClasses ? !found : wasClassMissing) return { code: "StorageClassMissing", parameters: { storageClass } };
  if (failure?.endsWith("kubernetes.io/no-provisioner")) return { code: "NoMatchingVolume" };
  if (failure && !wasClassMissing) return { code: "ClaimNotBound", detail: failure };

  const provisioner = annotations["volume.kubernetes.io/storage-provisioner"];
  if (provisioner && provisioner !== localVolumeDriver)
    return { code: "VolumeNotProvisioned", parameters: { provisioner } };
  return annotations["volume.kubernetes.io/selected-node"] ? { code: "ClaimNotBound" } : undefined;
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
    const event = context.warningOf({ ...metadata, namespace: "default" }, ["VolumeFailedDelete"]);
    if (event === undefined || !context.isOverdue(since)) continue;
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
      const { spec, status }: Partial<Draft<Namespace>> = kind === "Namespace" ? object : {};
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
