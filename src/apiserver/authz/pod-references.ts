/** The names of the objects that a pod uses, by resource. All are in the pod's namespace. Pure. */
import { allContainersOf, type Draft } from "#api/index.ts";
import type { Pod, Volume } from "#api/types/core.v1.ts";

export type PodReferences = Readonly<
  Record<
    "configmaps" | "persistentvolumeclaims" | "resourceclaims" | "secrets" | "serviceaccounts",
    ReadonlySet<string>
  >
>;

export function podReferences({ metadata, spec, status }: Draft<Pod>): PodReferences {
  const names = {
    configmaps: new Set<string>(),
    persistentvolumeclaims: new Set<string>(),
    resourceclaims: new Set<string>(),
    secrets: new Set<string>(),
    serviceaccounts: new Set<string>(),
  };
  if (spec === undefined) return names;
  const add = (plural: keyof PodReferences, name: string | undefined) => {
    if (name) names[plural].add(name);
  };
  add("serviceaccounts", spec.serviceAccountName);
  for (const { name } of spec.imagePullSecrets ?? []) add("secrets", name);
  for (const container of allContainersOf(spec)) {
    for (const { configMapRef, secretRef } of container.envFrom ?? []) {
      add("configmaps", configMapRef?.name);
      add("secrets", secretRef?.name);
    }
    for (const { valueFrom } of container.env ?? []) {
      add("configmaps", valueFrom?.configMapKeyRef?.name);
      add("secrets", valueFrom?.secretKeyRef?.name);
    }
  }
  for (const volume of spec.volumes ?? []) {
    add("configmaps", volume.configMap?.name);
    add("persistentvolumeclaims", volume.persistentVolumeClaim?.claimName);
    if (volume.ephemeral) add("persistentvolumeclaims", `${metadata.name}-${volume.name}`);
    for (const name of secretsOf(volume)) add("secrets", name);
    for (const source of volume.projected?.sources ?? []) {
      add("configmaps", source.configMap?.name);
      add("secrets", source.secret?.name);
    }
  }
  for (const claim of spec.resourceClaims ?? []) add("resourceclaims", claim.resourceClaimName);
  for (const claim of status?.resourceClaimStatuses ?? []) add("resourceclaims", claim.resourceClaimName);
  add("resourceclaims", status?.extendedResourceClaimStatus?.resourceClaimName);
  return names;
}

interface WithSecret {
  readonly secretName?: string;
  readonly secretRef?: { readonly name?: string };
  readonly nodePublishSecretRef?: { readonly name?: string };
}

/** Every volume type references its Secrets through one of these three fields. */
const secretsOf = (volume: Volume): readonly (string | undefined)[] =>
  Object.values(volume as unknown as Record<string, WithSecret | undefined>).flatMap((source) => [
    source?.secretName,
    source?.secretRef?.name,
    source?.nodePublishSecretRef?.name,
  ]);
