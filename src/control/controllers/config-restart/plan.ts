/** Finds the ConfigMaps and Secrets that a pod template uses, and detects changes to them. Pure. */
import { containersOf } from "#api/index.ts";
import type { PodTemplateSpec } from "#api/types/core.v1.ts";
import { isJsonObject } from "#lib/base/index.ts";

/** Workload annotation that stores a JSON object with one checksum per source. */
export const checksumsAnnotation = "kubun.dev/config-checksums";

/** Checksums keyed by source: `ConfigMap/name` or `Secret/name`. */
export type ConfigChecksums = Readonly<Record<string, string>>;

/**
 * Returns the sources of environment variables and volumes. Image pull Secrets are excluded because containers never
 * see them.
 */
export function configSourcesOf({ spec }: PodTemplateSpec = {}): readonly string[] {
  const containers = containersOf(spec);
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

/** Returns an empty object if the annotation is malformed. */
export function parseChecksums(text = "{}"): ConfigChecksums {
  try {
    const parsed: unknown = JSON.parse(text);
    return isJsonObject(parsed) ? (parsed as ConfigChecksums) : {};
  } catch {
    return {};
  }
}

/**
 * Compares stored and current checksums. `found` maps a missing source to undefined. A missing source keeps its old
 * checksum and triggers no restart, because new pods could not start without it. A source seen for the first time
 * counts as unchanged.
 */
export function compareChecksums(
  known: ConfigChecksums,
  found: ReadonlyMap<string, string | undefined>,
): { readonly checksums: ConfigChecksums; readonly changed: readonly string[] } {
  const entries = [...found].flatMap(([source, checksum = known[source]]) =>
    checksum ? [[source, checksum] as const] : [],
  );
  return {
    checksums: Object.fromEntries(entries),
    changed: entries.filter(([source, checksum]) => (known[source] ?? checksum) !== checksum).map(([source]) => source),
  };
}
