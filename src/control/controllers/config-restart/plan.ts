/** Which ConfigMaps and Secrets a pod template uses, and whether one of them has changed. Pure. */
import type { PodTemplateSpec } from "#api/types/core.v1.ts";
import { isJsonObject } from "#lib/base/index.ts";

/** This annotation of the workload holds a checksum for each source, as JSON. */
export const checksumsAnnotation = "kubun.dev/config-checksums";

/** The key is the source: `ConfigMap/name` or `Secret/name`. */
export type Checksums = Readonly<Record<string, string>>;

/** Returns sources of environment variables and of volumes. Secrets for pulling images do not reach the containers. */
export function sourcesOf({ spec }: PodTemplateSpec = {}): readonly string[] {
  const containers = [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])];
  const variables = containers.flatMap(({ env = [] }) => env.flatMap(({ valueFrom }) => valueFrom ?? []));
  const wholes = containers.flatMap(({ envFrom = [] }) => envFrom);
  const volumes = spec?.volumes ?? [];
  const projected = volumes.flatMap((each) => each.projected?.sources ?? []);
  const configMaps = [
    ...variables.map((each) => each.configMapKeyRef?.name),
    ...wholes.map((each) => each.configMapRef?.name),
    ...[...volumes, ...projected].map((each) => each.configMap?.name),
  ];
  const secrets = [
    ...variables.map((each) => each.secretKeyRef?.name),
    ...wholes.map((each) => each.secretRef?.name),
    ...volumes.map((each) => each.secret?.secretName),
    ...projected.map((each) => each.secret?.name),
  ];
  const named = (kind: string, names: readonly (string | undefined)[]) =>
    names.flatMap((name) => (name ? `${kind}/${name}` : []));
  return [...new Set([...named("ConfigMap", configMaps), ...named("Secret", secrets)])].sort();
}

/** The result is empty for text that a user has damaged. */
export function parseChecksums(text = "{}"): Checksums {
  try {
    const parsed: unknown = JSON.parse(text);
    return isJsonObject(parsed) ? (parsed as Checksums) : {};
  } catch {
    return {};
  }
}

/**
 * `found` has undefined for a source that does not exist. It keeps its checksum: new pods could not start without it. A
 * source that is seen for the first time has not changed.
 */
export function compareChecksums(
  known: Checksums,
  found: ReadonlyMap<string, string | undefined>,
): { readonly checksums: Checksums; readonly changed: readonly string[] } {
  const entries = [...found].flatMap(([source, checksum = known[source]]) =>
    checksum ? [[source, checksum] as const] : [],
  );
  return {
    checksums: Object.fromEntries(entries),
    changed: entries.filter(([source, checksum]) => (known[source] ?? checksum) !== checksum).map(([source]) => source),
  };
}
