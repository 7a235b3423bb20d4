/** Reduces objects from the API server to the manifests that a release restores. Pure. */
import * as v from "valibot";
import {
  decodeSecretText,
  composeProjectLabel,
  composeReplicasAnnotation,
  filesFromAnnotation,
  mixedReleaseAnnotation,
  replicasBeforeStopAnnotation,
  skippedJobAnnotation,
  stoppedNodeLabel,
} from "#api/application/index.ts";
import { type Draft, type KubeObject, podTemplateOf } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { ConfigMap, Secret, Service } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { cloneJson } from "#lib/base/index.ts";
import { opaqueObject, tryDecodeJson } from "#lib/base/schema/index.ts";

export const kindNameKey = ({ kind, metadata }: KubeObject): string => `${kind}/${metadata.name}`;

/** The leader plans large applications on its only thread, so a list that is searched must not change afterwards. */
const indexes = new WeakMap<readonly KubeObject[], ReadonlyMap<string, KubeObject>>();

export function findObject<T extends KubeObject>(objects: readonly T[], like: KubeObject): T | undefined {
  const index = indexes.getOrInsertComputed(
    objects,
    () => new Map(objects.toReversed().map((each) => [kindNameKey(each), each])),
  );
  return index.get(kindNameKey(like)) as T | undefined;
}

export const isWorkload = ({ kind }: KubeObject): boolean =>
  kind === "Deployment" || kind === "Job" || kind === "CronJob" || kind === "DaemonSet";
export const isClaim = ({ kind }: KubeObject): boolean => kind === "PersistentVolumeClaim";
export const isConfig = ({ kind }: KubeObject): boolean => kind === "Secret" || kind === "ConfigMap";

const manifestsSchema = v.array(v.object({ kind: v.string(), metadata: opaqueObject<KubeObject["metadata"]>() }));

/** Decodes a Secret's value. Returns undefined if it is missing or damaged. */
export const decodeManifests = (base64: string | undefined) =>
  tryDecodeJson(manifestsSchema, decodeSecretText(base64)) as readonly KubeObject[] | undefined;

/** Such an object is named after its content, so releases share it instead of copying it. */
export const isImmutableConfig = (object: KubeObject): boolean => (object as Draft<Secret>).immutable === true;

export const configContentOf = (config: KubeObject): object => {
  const { data, binaryData } = config as Draft<ConfigMap>;
  return { ...data, ...binaryData };
};

/** Starts the name of a pod volume whose Secret is made from variables. The name stays the same if only they change. */
export const variableVolumePrefix = "variable-";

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
const stateKeys = [filesFromAnnotation, mixedReleaseAnnotation, replicasBeforeStopAnnotation, skippedJobAnnotation];

function withoutGeneratedKeys(map: Readonly<Record<string, string>> = {}): Record<string, string> | undefined {
  const entries = Object.entries(map).filter(
    ([key]) => !generatedKey.test(key) && !restoreKey.test(key) && !stateKeys.includes(key),
  );
  return entries.length > 0 ? Object.fromEntries(entries) : undefined;
}

/**
 * Omits the status, and what was generated or allocated. Keeps the defaults, so that manifests can be compared.
 * Stopping a workload is not a release, so it appears as started.
 */
export function releaseManifestOf(object: KubeObject): KubeObject {
  const { status: _, ...manifest } = cloneJson(object) as KubeObject & { status?: unknown };
  const { name, labels, annotations } = manifest.metadata;
  manifest.metadata = { name, labels, annotations };
  for (const metadata of [manifest.metadata, podTemplateOf(manifest)?.metadata ?? {}]) {
    metadata.labels = withoutGeneratedKeys(metadata.labels);
    metadata.annotations = withoutGeneratedKeys(metadata.annotations);
  }
  const { spec } = manifest as Draft<Deployment & Job>;
  if (spec?.replicas === 0)
    spec.replicas = Number(
      annotations?.[composeReplicasAnnotation] ?? annotations?.[replicasBeforeStopAnnotation] ?? 0,
    );
  delete spec?.suspend;
  const pod = podTemplateOf(manifest)?.spec;
  delete pod?.nodeSelector?.[stoppedNodeLabel];
  if (pod?.nodeSelector && Object.keys(pod.nodeSelector).length === 0) delete pod.nodeSelector;
  if (manifest.kind === "Job") delete (manifest as Draft<Job>).spec!.selector;
  // Admission sets the class only on creation. If a rollback applied it, the next deployment would remove it.
  // Compose declares the class, which keeps its protected routes away from other controllers.
  if (manifest.kind === "Ingress" && labels?.[composeProjectLabel] === undefined)
    delete (manifest as Draft<Ingress>).spec!.ingressClassName;
  if (manifest.kind === "Service") {
    const service = (manifest as Draft<Service>).spec!;
    if (service.clusterIP !== "None") delete service.clusterIP;
    delete service.clusterIPs;
    delete service.ipFamilies;
    delete service.healthCheckNodePort;
    for (const port of service.ports ?? []) delete port.nodePort;
  }
  return manifest;
}

/**
 * Returns a predicate that reports whether any of `users` mentions an object's name. It looks at every string, so it
 * also finds references in annotations and ControllerRevisions, and errs on the side of keeping an object.
 */
export function referencedBy(users: readonly unknown[]): (object: KubeObject) => boolean {
  const names = namesIn(users);
  return ({ metadata }) => names.has(metadata.name!);
}

const namesIn = (value: unknown): ReadonlySet<string> => new Set(JSON.stringify(value).match(/(?<=")[\w.-]+(?=")/g));

/** Like `referencedBy`, but takes time only for what `user` mentions. */
export const configsUsedBy = <T extends KubeObject>(user: unknown, objects: readonly T[]): readonly T[] =>
  [...namesIn([user])].flatMap((name) =>
    ["ConfigMap", "Secret"].flatMap((kind) => findObject(objects, { kind, metadata: { name } }) ?? []),
  );

/** Returns the manifests of a release, sorted. Omits claims, generated objects, and unreferenced configuration. */
export function releaseManifestsOf(objects: readonly KubeObject[]): readonly KubeObject[] {
  const manifests = objects
    .filter((each) => !isClaim(each) && (isConfig(each) || !each.metadata.ownerReferences?.length))
    .map(releaseManifestOf);
  const isReferenced = referencedBy(manifests.filter((each) => !isConfig(each)));
  return manifests
    .filter((each) => !isConfig(each) || isReferenced(each))
    .sort((a, b) => (kindNameKey(a) < kindNameKey(b) ? -1 : 1));
}
