/** Names, ordinals and PVCs of a StatefulSet's pods. Pure. */
import { cloneJson } from "#lib/base/index.ts";
import { type Draft, type Manifest, newControllerRef, semanticallyEqual } from "#api/index.ts";
import type { ControllerRevision, StatefulSet } from "#api/types/apps.v1.ts";
import type { OwnerReference } from "#api/types/meta.v1.ts";
import type { PersistentVolumeClaim, Pod, Volume } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { podRevisionLabel, revisionTemplateOf } from "../shared/revision-plan.ts";
import { podFromTemplate } from "../shared/pod-control.ts";

const podNameLabel = "statefulset.kubernetes.io/pod-name";
const podIndexLabel = "apps.kubernetes.io/pod-index";

export const replicasOf = ({ spec }: StatefulSet): number => spec?.replicas ?? 1;
export const startOrdinalOf = ({ spec }: StatefulSet): number => spec?.ordinals?.start ?? 0;

/** Returns undefined if the name does not belong to the StatefulSet. */
export function ordinalOf(statefulSet: StatefulSet, pod: Draft<Pod>): number | undefined {
  const prefix = `${statefulSet.metadata.name}-`;
  const name = pod.metadata.name ?? "";
  const digits = name.startsWith(prefix) ? name.slice(prefix.length) : "";
  return /^(0|[1-9]\d{0,9})$/.test(digits) ? Number(digits) : undefined;
}

/** Reports whether the pod's ordinal is outside the desired range. */
export function isCondemnedPod(statefulSet: StatefulSet, pod: Pod): boolean {
  const offset = ordinalOf(statefulSet, pod)! - startOrdinalOf(statefulSet);
  return offset < 0 || offset >= replicasOf(statefulSet);
}

/** Reports whether the PVC has the name of one of the StatefulSet's PVCs. */
export function usesClaim({ metadata, spec }: StatefulSet, claim: PersistentVolumeClaim): boolean {
  const prefix = claim.metadata.name.replace(/\d+$/, "");
  return spec?.volumeClaimTemplates?.some((each) => prefix === `${each.metadata.name}-${metadata.name}-`) ?? false;
}

export function newStatefulSetPod(
  statefulSet: StatefulSet,
  revision: Manifest<ControllerRevision>,
  ordinal: number,
): Draft<Pod> {
  const pod = podFromTemplate(statefulSet, resourceReferences.statefulSets, revisionTemplateOf(revision));
  const name = `${statefulSet.metadata.name}-${ordinal}`;
  const claims = statefulSetPvcsOf(statefulSet, ordinal);
  const claimed = [...claims].map(([volume, claim]): Volume => ({
    name: volume,
    persistentVolumeClaim: { claimName: claim.metadata.name! },
  }));
  const others = (pod.spec?.volumes ?? []).filter((each) => !claims.has(each.name));
  const volumes = [...claimed, ...others];
  const serviceName = statefulSet.spec?.serviceName;
  return {
    ...pod,
    metadata: {
      ...pod.metadata,
      name,
      labels: {
        ...pod.metadata.labels,
        ...identityLabels(name, ordinal),
        [podRevisionLabel]: revision.metadata.name,
      },
    },
    spec: {
      ...pod.spec!,
      hostname: name,
      subdomain: serviceName || undefined,
      ...(volumes.length > 0 ? { volumes } : {}),
    },
  };
}

export function identityLabels(name: string, ordinal: number): Record<string, string> {
  return { [podNameLabel]: name, [podIndexLabel]: String(ordinal) };
}

/** Returns the PVCs by volume name. */
export function statefulSetPvcsOf(
  statefulSet: StatefulSet,
  ordinal: number,
): ReadonlyMap<string, Draft<PersistentVolumeClaim>> {
  const { metadata, spec } = statefulSet;
  const claims = (spec?.volumeClaimTemplates ?? []).map((template): [string, Draft<PersistentVolumeClaim>] => {
    const { name, labels, annotations, finalizers, ownerReferences } = template.metadata;
    return [
      name!,
      {
        apiVersion: "v1",
        kind: "PersistentVolumeClaim",
        metadata: {
          name: `${name}-${metadata.name}-${ordinal}`,
          namespace: metadata.namespace,
          labels: { ...labels, ...spec?.selector.matchLabels },
          ...(annotations ? { annotations } : {}),
          ...(finalizers ? { finalizers } : {}),
          ...(ownerReferences ? { ownerReferences } : {}),
        },
        spec: cloneJson(template.spec),
      },
    ];
  });
  return new Map(claims);
}

/**
 * Returns the owner references that implement the PVC retention policy (KEP-1847), or undefined if they are up to date.
 * The StatefulSet is the owner for `whenDeleted: Delete`, and a surplus pod is the owner for `whenScaled: Delete`.
 * Other references are preserved, and a PVC that has another controller is left to it.
 */
export function pvcOwnerReferences(
  statefulSet: StatefulSet,
  claim: Draft<PersistentVolumeClaim>,
  pod: Pod,
  isSurplus: boolean,
): readonly OwnerReference[] | undefined {
  const { whenDeleted, whenScaled } = statefulSet.spec?.persistentVolumeClaimRetentionPolicy ?? {};
  const goesWithPod = whenScaled === "Delete" && isSurplus;
  const goesWithSet = whenDeleted === "Delete" && !goesWithPod;
  const present = claim.metadata.ownerReferences ?? [];
  const mine = (each: OwnerReference) =>
    each.uid === statefulSet.metadata.uid || (each.kind === "Pod" && each.name === pod.metadata.name);
  const others = present.filter((each) => !mine(each));
  if (others.some(({ controller }) => controller)) return others.length === present.length ? undefined : others;
  const wanted = [
    ...others,
    ...(goesWithSet ? [newControllerRef(statefulSet, { apiVersion: "apps/v1", kind: "StatefulSet" })] : []),
    ...(goesWithPod ? [newControllerRef(pod, { apiVersion: "v1", kind: "Pod" })] : []),
  ];
  return semanticallyEqual(wanted, present) ? undefined : wanted;
}
