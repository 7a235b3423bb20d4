/** Plans which objects a namespace restore creates, in which order and with which changes. Pure. */
import { composeProjectLabel } from "#api/application/index.ts";
import {
  controllerOf,
  type Draft,
  hostMountsOf,
  isMirrorPod,
  type KubeObject,
  podSpecOf,
  podTemplateOf,
  savedObjectsSecretType,
} from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { PersistentVolumeClaim, Pod, Secret, Service } from "#api/types/core.v1.ts";
import type { RoleBinding } from "#api/types/rbac.v1.ts";
import type { BackupRule } from "../kinds/backup-rule.ts";
import type { BackedUpVolume } from "../kinds/backup.ts";

export interface NamespaceRestoreInput {
  readonly source: string;
  readonly name: string;
  /** The Namespace and its objects, as backed up. */
  readonly objects: readonly KubeObject[];
  readonly volumes: readonly BackedUpVolume[];
  readonly rules: readonly Pick<BackupRule, "spec">[];
  /** Suffix for the names of new volumes. */
  readonly unique: string;
}

export interface PlannedObject {
  readonly saved: KubeObject;
  readonly wanted: KubeObject;
  /** For a claim, the volume to restore into it. */
  readonly volume?: BackedUpVolume | undefined;
  readonly warning?: string | undefined;
}

/** Kinds that pods depend on. */
const firstKinds = [
  "Namespace",
  "LimitRange",
  "NetworkPolicy",
  "ServiceAccount",
  "Role",
  "RoleBinding",
  "Secret",
  "ConfigMap",
  "PersistentVolumeClaim",
  "Service",
];

/** Kinds that their owner's controller recreates. */
const derivedKinds = ["Pod", "ReplicaSet", "Job", "EndpointSlice", "ResourceClaim"];

export function planNamespaceRestore(input: NamespaceRestoreInput): readonly PlannedObject[] {
  return inCreationOrder(input.objects.filter((each) => isWanted(each, input)).map((each) => planObject(each, input)));
}

/**
 * ResourceQuotas come late, because they may have been lowered below the usage. They precede the workloads, which may
 * ask for pods that only a quota has held back.
 */
export function inCreationOrder(planned: readonly PlannedObject[]): readonly PlannedObject[] {
  const rankOf = ({ wanted, wanted: { kind = "" } }: PlannedObject) => {
    if (firstKinds.includes(kind)) return firstKinds.indexOf(kind);
    return firstKinds.length + (podTemplateOf(wanted) ? 2 : Number(kind === "ResourceQuota"));
  };
  return planned.toSorted((a, b) => rankOf(a) - rankOf(b));
}

/** Other groups in `k8s.io`, such as ExternalDNS's, belong to operators. */
const builtInGroups =
  /^(certificates|coordination|discovery|events|(gateway\.)?networking|rbac\.authorization|resource|scheduling|(snapshot\.)?storage)\.k8s\.io\//;

export const isBuiltIn = ({ apiVersion = "" }: KubeObject): boolean =>
  !apiVersion.includes(".") || builtInGroups.test(apiVersion);

function isWanted(object: KubeObject, { objects, source, name }: NamespaceRestoreInput): boolean {
  const { kind = "", metadata } = object;
  const controller = controllerOf(object);
  if (metadata.deletionTimestamp || (controller && derivedKinds.includes(kind))) return false;
  switch (kind) {
    case "Pod":
      return (
        !isMirrorPod(object as Draft<Pod>) &&
        !["Succeeded", "Failed"].includes((object as Draft<Pod>).status?.phase ?? "")
      );
    case "Job":
      // "agent compose start" needs the Jobs that other services depend on. In a copy, they are suspended.
      if (name !== source && metadata.labels?.[composeProjectLabel]) return true;
      return !(object as Draft<Job>).status?.conditions?.some(
        ({ type, status }) => ["Complete", "Failed"].includes(type) && status === "True",
      );
    case "Endpoints":
      return !objects.some(
        (each) =>
          each.kind === "Service" && each.metadata.name === metadata.name && (each as Draft<Service>).spec?.selector,
      );
    case "PersistentVolumeClaim":
      return controller?.kind !== "Pod";
    case "Secret":
      // Its DeletedNamespace is not restored, so nothing could read or delete it.
      return (object as Draft<Secret>).type !== savedObjectsSecretType;
    default:
      return true;
  }
}

function planObject(saved: KubeObject, input: NamespaceRestoreInput): PlannedObject {
  const { source, name: namespace } = input;
  const { status: _, ...copy } = structuredClone(saved) as KubeObject & { status?: unknown };
  const { name = "", labels = {}, annotations = {} } = copy.metadata;
  const isNamespace = copy.kind === "Namespace";
  const wanted = {
    ...copy,
    metadata: { ...(isNamespace ? { name: namespace } : { name, namespace }), labels, annotations },
  };
  switch (isBuiltIn(copy) ? copy.kind : undefined) {
    case "PersistentVolumeClaim":
      return {
        saved,
        wanted,
        ...rebindClaim(wanted as Draft<PersistentVolumeClaim>, ownVolumesOf(saved, input), input.unique),
      };
    case "Service":
      releaseClusterIp(wanted as Draft<Service>);
      break;
    case "Pod":
      delete (wanted as Draft<Pod>).spec!.nodeName;
      delete (wanted as Draft<Pod>).spec!.ephemeralContainers;
      break;
    case "Job":
      forgetUid(wanted as Draft<Job>);
      break;
    case "Secret":
      if ((wanted as Draft<Secret>).type !== "kubernetes.io/service-account-token") break;
      delete (wanted as Draft<Secret>).data;
      delete annotations["kubernetes.io/service-account.uid"];
      break;
    case "RoleBinding":
      for (const subject of (wanted as Draft<RoleBinding>).subjects ?? [])
        if (subject.namespace === source) subject.namespace = namespace;
      break;
    default:
  }
  const written = hostMountsOf(isBuiltIn(copy) ? podSpecOf(wanted) : undefined).find(({ isWritable }) => isWritable);
  const warning =
    written &&
    `${copy.kind} ${name} writes to the host path ${written.path}, which was not restored; use "agent volume restore" to restore its files`;
  return { saved, wanted, warning };
}

/** A tenant can put any name in `spec.volumeName`, so only the binding that the backup recorded proves ownership. */
const ownVolumesOf = ({ metadata: { name, uid } }: KubeObject, { source, volumes }: NamespaceRestoreInput) =>
  volumes.filter(
    ({ claim, claimUid, released }) => claim === `${source}/${name}` && !released && (claimUid ?? uid) === uid,
  );

/**
 * Sets `volumeName` so that no empty volume is provisioned. The claim's pods wait until the files are restored, and
 * keep waiting if the restore fails.
 */
function rebindClaim(
  { metadata, spec }: Draft<PersistentVolumeClaim>,
  volumes: readonly BackedUpVolume[],
  unique: string,
): Pick<PlannedObject, "volume" | "warning"> {
  const { annotations = {} } = metadata;
  for (const key of Object.keys(annotations))
    if (/^(pv|volume(\.beta)?)\.kubernetes\.io\/(?!storage-class)/.test(key)) delete annotations[key];
  const { volumeName } = spec!;
  if (!volumeName) return {};
  delete spec!.dataSource;
  delete spec!.dataSourceRef;
  const volume = volumes.find(({ name }) => name === volumeName);
  if (volume === undefined) {
    return {
      warning: `the backup has no files for the claim ${metadata.name}, which is waiting for its volume ${volumeName}; to get an empty volume, delete and recreate the claim`,
    };
  }
  spec!.volumeName = `${volumeName.slice(0, "pvc-".length + 36)}-${unique}`;
  return { volume };
}

function releaseClusterIp({ spec = {} }: Draft<Service>): void {
  if (spec.clusterIP === "None") return;
  delete spec.clusterIP;
  delete spec.clusterIPs;
}

function forgetUid({ metadata, spec }: Draft<Job>): void {
  if (spec!.manualSelector) return;
  delete spec!.selector;
  for (const labels of [metadata.labels, spec!.template.metadata?.labels]) {
    delete labels?.["controller-uid"];
    delete labels?.["batch.kubernetes.io/controller-uid"];
  }
}
