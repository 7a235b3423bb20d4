/** What a container is given: its environment and its mounts, with the objects that they come from. */
import { type PodDependency, envVarDependencyOf, volumeDependencyOf } from "#api/index.ts";
import type { Container, EnvVar, PodSpec, Volume } from "#api/types/core.v1.ts";

export interface EnvVarSummary {
  readonly name: string;
  /** A literal value, or the path of a pod field. Absent if the value is in `source`. */
  readonly value?: string;
  readonly source?: PodDependency;
  /** The literal value looks like a credential, so it is shown only on request. */
  readonly isSensitive?: boolean;
}

const sensitiveName = /pass|pwd|secret|token|key|credential|auth|private|salt|dsn|cookie|webhook/i;
/** A URL with user information, a connection string with a password, or a PEM block. */
const sensitiveValue = /:\/\/[^/\s]*@|(password|pwd|token|secret|key)=|-----BEGIN/i;

export function envVarSummaryOf(variable: EnvVar): EnvVarSummary {
  const { name, value = "", valueFrom } = variable;
  const { fieldRef, resourceFieldRef } = valueFrom ?? {};
  const source = envVarDependencyOf(variable);
  if (source) return { name, source };
  if (valueFrom) return { name, value: `(${fieldRef?.fieldPath ?? resourceFieldRef?.resource ?? "…"})` };
  return { name, value, isSensitive: value !== "" && (sensitiveName.test(name) || sensitiveValue.test(value)) };
}

export interface Mount {
  readonly path: string;
  readonly isReadOnly: boolean;
  /** An object, or a text such as `hostPath /srv` or `emptyDir`. */
  readonly source: PodDependency | string;
}

export function mountsOf({ volumeMounts = [] }: Container, { volumes = [] }: PodSpec): readonly Mount[] {
  return volumeMounts.map(({ name, mountPath, readOnly = false }) => {
    const volume = volumes.find((each) => each.name === name);
    // Only a StatefulSet's claim template has no volume in the pod template.
    const source = volume ? (volumeDependencyOf(volume) ?? describeVolume(volume)) : `volumeClaimTemplate ${name}`;
    return { path: mountPath, isReadOnly: readOnly, source };
  });
}

function describeVolume(volume: Volume): string {
  const { name: _, ...source } = volume;
  const location =
    source.hostPath?.path ??
    source.flexVolume?.options?.["source"] ??
    (source.nfs && `${source.nfs.server}:${source.nfs.path}`);
  return [Object.keys(source)[0], location].filter(Boolean).join(" ");
}
