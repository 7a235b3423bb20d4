/** Reduces objects from the API server to the manifests that a release restores. Pure. */
import { type Draft, type KubeObject, podTemplateOf } from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { Secret, Service } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { cloneJson } from "#lib/base/index.ts";

export const kindNameKey = ({ kind, metadata }: KubeObject): string => `${kind}/${metadata.name}`;

export const isConfig = ({ kind }: KubeObject): boolean => kind === "Secret" || kind === "ConfigMap";

/** Decodes a Secret's value as UTF-8, also in browsers without `Uint8Array.fromBase64`. */
export const decodeSecretText = (base64 = ""): string =>
  new TextDecoder().decode(Uint8Array.from(atob(base64), (character) => character.charCodeAt(0)));

/** Such an object is named after its content, so releases share it instead of copying it. */
export const isImmutableConfig = (object: KubeObject): boolean => (object as Draft<Secret>).immutable === true;

export function workloadImagesOf(object: KubeObject): readonly string[] {
  const { containers = [], initContainers = [], volumes = [] } = podTemplateOf(object)?.spec ?? {};
  return [
    ...[...containers, ...initContainers].map(({ image }) => image!),
    ...volumes.flatMap(({ image }) => image?.reference ?? []),
  ];
}

/** Labels and annotations that the API server, controllers and kubectl add. */
const generatedKey =
  /^(deployment|batch|kubectl)\.kubernetes\.io\/|^deprecated\.|^(controller-uid|job-name|kubernetes\.io\/change-cause)$/;
const restoreKey = /^kubun\.dev\/(restored-by|suspended-by-restore)$/;

function withoutGeneratedKeys(map: Readonly<Record<string, string>> = {}): Record<string, string> | undefined {
  const entries = Object.entries(map).filter(([key]) => !generatedKey.test(key) && !restoreKey.test(key));
  return entries.length > 0 ? Object.fromEntries(entries) : undefined;
}

/** Omits the status, and what was generated or allocated. Keeps the defaults, so that manifests can be compared. */
function releaseManifestOf(object: KubeObject): KubeObject {
  const { status: _, ...manifest } = cloneJson(object) as KubeObject & { status?: unknown };
  const { name, labels, annotations } = manifest.metadata;
  manifest.metadata = { name, labels, annotations };
  for (const metadata of [manifest.metadata, podTemplateOf(manifest)?.metadata ?? {}]) {
    metadata.labels = withoutGeneratedKeys(metadata.labels);
    metadata.annotations = withoutGeneratedKeys(metadata.annotations);
  }
  if (manifest.kind === "Job") delete (manifest as Draft<Job>).spec!.selector;
  // Admission sets the class only on creation. If a rollback applied it, the next deployment would remove it.
  if (manifest.kind === "Ingress") delete (manifest as Draft<Ingress>).spec!.ingressClassName;
  if (manifest.kind === "Service") {
    const spec = (manifest as Draft<Service>).spec!;
    if (spec.clusterIP !== "None") delete spec.clusterIP;
    delete spec.clusterIPs;
    delete spec.ipFamilies;
    delete spec.healthCheckNodePort;
    for (const port of spec.ports ?? []) delete port.nodePort;
  }
  return manifest;
}

/**
 * Returns a predicate that reports whether any of `users` mentions an object's name. It looks at every string, so it
 * also finds references in annotations and ControllerRevisions, and errs on the side of keeping an object.
 */
export function referencedBy(users: readonly unknown[]): (object: KubeObject) => boolean {
  const text = JSON.stringify(users);
  return ({ metadata }) => text.includes(JSON.stringify(metadata.name));
}

/** Returns the manifests of a release, sorted. Omits claims, and the configuration that no object refers to. */
export function releaseManifestsOf(objects: readonly KubeObject[]): readonly KubeObject[] {
  const manifests = objects.filter(({ kind }) => kind !== "PersistentVolumeClaim").map(releaseManifestOf);
  const isReferenced = referencedBy(manifests.filter((each) => !isConfig(each)));
  return manifests
    .filter((each) => !isConfig(each) || isReferenced(each))
    .sort((a, b) => (kindNameKey(a) < kindNameKey(b) ? -1 : 1));
}
