/** The Secrets, ConfigMaps and PersistentVolumeClaims that a pod's environment and volumes come from. */
import { isReason } from "#api/meta/status.ts";
import type { Container, EnvVar, PodSpec, Volume } from "#api/types/core.v1.ts";

export interface PodSource {
  readonly kind: "Secret" | "ConfigMap" | "PersistentVolumeClaim";
  readonly name: string;
  readonly isOptional?: boolean | undefined;
}

export const sourceOfVariable = ({ valueFrom }: EnvVar): PodSource | undefined =>
  sourceOf("Secret", valueFrom?.secretKeyRef) ?? sourceOf("ConfigMap", valueFrom?.configMapKeyRef);

/** Returns the objects whose keys all become variables. */
export const variableSourcesOf = ({ envFrom = [] }: Container): readonly (PodSource & { readonly prefix: string })[] =>
  envFrom.flatMap(({ secretRef, configMapRef, prefix = "" }) => {
    const source = sourceOf("Secret", secretRef) ?? sourceOf("ConfigMap", configMapRef);
    return source ? [{ ...source, prefix }] : [];
  });

export const sourceOfVolume = ({ secret, configMap, persistentVolumeClaim }: Volume): PodSource | undefined =>
  sourceOf("Secret", { name: secret?.secretName, optional: secret?.optional }) ??
  sourceOf("ConfigMap", configMap) ??
  sourceOf("PersistentVolumeClaim", { name: persistentVolumeClaim?.claimName });

/** Returns the objects without which the pod cannot start, each once. */
export function requiredSourcesOf({ containers, initContainers = [], volumes = [] }: PodSpec): readonly PodSource[] {
  const all = [
    ...volumes.flatMap((volume) => sourceOfVolume(volume) ?? []),
    ...[...initContainers, ...containers].flatMap((container) => [
      ...variableSourcesOf(container),
      ...(container.env ?? []).flatMap((each) => sourceOfVariable(each) ?? []),
    ]),
  ];
  const required = all.filter(({ isOptional }) => !isOptional);
  return [...new Map(required.map(({ kind, name }) => [`${kind}/${name}`, { kind, name }])).values()];
}

/**
 * Returns the required objects that no longer exist, such as `Secret db-5f7c`. Compose and Kustomize name Secrets after
 * their contents, so an old revision's Secrets may have been pruned.
 *
 * @param get rejects with NotFound for a missing object. After any other error, the object is assumed to exist.
 */
export async function findDeletedSources(
  spec: PodSpec,
  get: (source: PodSource) => Promise<unknown>,
): Promise<readonly string[]> {
  const checks = requiredSourcesOf(spec).map((source) =>
    get(source).then(
      () => [],
      (error: unknown) => (isReason(error, "NotFound") ? [`${source.kind} ${source.name}`] : []),
    ),
  );
  return (await Promise.all(checks)).flat();
}

function sourceOf(
  kind: PodSource["kind"],
  reference: { readonly name?: string | undefined; readonly optional?: boolean | undefined } | undefined,
): PodSource | undefined {
  return reference?.name ? { kind, name: reference.name, isOptional: reference.optional } : undefined;
}
