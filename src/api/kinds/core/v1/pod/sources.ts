/** The Secrets, ConfigMaps and PersistentVolumeClaims that a pod's environment and volumes come from. */
import type { Draft } from "#api/meta/object.ts";
import { isReason } from "#api/meta/status.ts";
import type { Container, EnvVar, Pod, PodSpec, Volume } from "#api/types/core.v1.ts";

export interface PodDependency {
  readonly kind: "Secret" | "ConfigMap" | "PersistentVolumeClaim";
  readonly name: string;
  readonly isOptional?: boolean | undefined;
}

export const envVarDependencyOf = ({ valueFrom }: EnvVar): PodDependency | undefined =>
  sourceOf("Secret", valueFrom?.secretKeyRef) ?? sourceOf("ConfigMap", valueFrom?.configMapKeyRef);

/** Returns the objects whose keys all become variables. */
export const envFromDependenciesOf = ({
  envFrom = [],
}: Container): readonly (PodDependency & { readonly prefix: string })[] =>
  envFrom.flatMap(({ secretRef, configMapRef, prefix = "" }) => {
    const source = sourceOf("Secret", secretRef) ?? sourceOf("ConfigMap", configMapRef);
    return source ? [{ ...source, prefix }] : [];
  });

export const volumeDependencyOf = ({ secret, configMap, persistentVolumeClaim }: Volume): PodDependency | undefined =>
  sourceOf("Secret", { name: secret?.secretName, optional: secret?.optional }) ??
  sourceOf("ConfigMap", configMap) ??
  sourceOf("PersistentVolumeClaim", { name: persistentVolumeClaim?.claimName });

const none: readonly string[] = [];

/** Returns the `namespace/name` of each of the pod's PersistentVolumeClaims. */
export function pvcKeysOf({ metadata, spec }: Draft<Pod>): readonly string[] {
  // Fast path: this runs for every pod, and most pods have no PVCs.
  if (!spec?.volumes?.some((each) => each.persistentVolumeClaim ?? each.ephemeral)) return none;
  return spec.volumes.flatMap(({ name, persistentVolumeClaim, ephemeral }) => {
    const claim = persistentVolumeClaim?.claimName ?? (ephemeral ? `${metadata.name}-${name}` : undefined);
    return claim ? [`${metadata.namespace}/${claim}`] : [];
  });
}

/** Returns the objects without which the pod cannot start, each once. */
export function requiredPodDependencies({
  containers,
  initContainers = [],
  volumes = [],
}: PodSpec): readonly PodDependency[] {
  const all = [
    ...volumes.flatMap((volume) => volumeDependencyOf(volume) ?? []),
    ...[...initContainers, ...containers].flatMap((container) => [
      ...envFromDependenciesOf(container),
      ...(container.env ?? []).flatMap((each) => envVarDependencyOf(each) ?? []),
    ]),
  ];
  const required = all.filter(({ isOptional }) => !isOptional);
  return [...new Map(required.map(({ kind, name }) => [`${kind}/${name}`, { kind, name }])).values()];
}

/**
 * Returns the required objects that are gone or terminating, such as `Secret db-5f7c`. Compose and Kustomize name Secrets after
 * their contents, so an old revision's Secrets may have been pruned.
 *
 * @param get rejects with NotFound for a missing object
 * @param onForbidden lets a user who may not read an object continue. By default, any failed lookup is an error.
 */
export async function findDeletedPodDependencies(
  spec: PodSpec,
  get: (source: PodDependency) => Promise<{ readonly metadata: { readonly deletionTimestamp?: unknown } }>,
  onForbidden?: (dependency: string) => void,
): Promise<readonly string[]> {
  const checks = requiredPodDependencies(spec).map(async (source) => {
    const dependency = `${source.kind} ${source.name}`;
    try {
      return (await get(source)).metadata.deletionTimestamp ? [dependency] : [];
    } catch (error) {
      if (isReason(error, "NotFound")) return [dependency];
      if (!onForbidden || !isReason(error, "Forbidden")) throw error;
      onForbidden(dependency);
      return [];
    }
  });
  return (await Promise.all(checks)).flat();
}

function sourceOf(
  kind: PodDependency["kind"],
  reference: { readonly name?: string | undefined; readonly optional?: boolean | undefined } | undefined,
): PodDependency | undefined {
  return reference?.name ? { kind, name: reference.name, isOptional: reference.optional } : undefined;
}
