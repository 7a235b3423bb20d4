/**
 * Local volume conventions shared by controllers, kubelets and the CLI
 * (docs/internals/volumes.md#one-record-for-each-volume).
 *
 * The PersistentVolume records the node and directory that hold the data. A move or restore fills a directory with a
 * new name, and then updates both in one write. An old directory is therefore never mounted again, even if its node
 * returns.
 */
import type { Draft, Manifest } from "#api/meta/object.ts";
import { isConditionTrue } from "../../meta/conditions.ts";
import type {
  Node,
  ObjectReference,
  PersistentVolume,
  PersistentVolumeClaim,
  PersistentVolumeSpec,
  Pod,
  VolumeNodeAffinity,
} from "../../types/core.v1.ts";
import type { StorageClass } from "../../types/storage.v1.ts";
import { isMountOnlyPod } from "../core/v1/pod/container-options.ts";

/** Name of the driver and provisioner for volumes on node disks. */
export const localVolumeDriver = "local.kubun.dev";

export const localVolumeAnnotations = {
  /** On a PersistentVolume: its directory name. Defaults to the volume handle. */
  directory: "local.kubun.dev/directory",
  /**
   * Set on a PersistentVolume once its node has reported the directory. After that, a missing directory is never
   * recreated.
   */
  used: "local.kubun.dev/first-used-at",
  /** On a PersistentVolume: its `VolumeHolder`, such as a VolumeMove's name. No pod may mount the volume meanwhile. */
  moving: "local.kubun.dev/active-move",
  /** On a PersistentVolume: the directories that restores have replaced and kept, as `NODE/DIRECTORY,…`. */
  setAside: "local.kubun.dev/set-aside-directories",
  /** Like `setAside`, for directories that were unreachable or missing when a restore replaced them. */
  newerFiles: "local.kubun.dev/newer-directories",
  /** On a PersistentVolume: the epochs of its `VolumeRecord`, and the details of the directories above, as JSON. */
  history: "local.kubun.dev/history",
  /** On a PersistentVolume that `agent undelete` has created again: the UID in the labels of its directories. */
  firstUid: "local.kubun.dev/first-uid",
  /** On a PersistentVolume that was restored from an earlier volume of its claim: `BACKUP-UID/VOLUME`. */
  restoredFrom: "local.kubun.dev/restored-from",
  /** On a replicated PersistentVolume: the node constraints of its last pods as JSON, which restrict its standby. */
  podConstraints: "local.kubun.dev/pod-constraints",
  /** On a replicated PersistentVolume that `needsStandbyCopy`: `true`, once no standby has one, or it is to be erased. */
  noStandbyCopy: "local.kubun.dev/no-standby-copy",
  /** On a claim: the restores that have replaced its files, one per line. Users remove it to acknowledge them. */
  rewinds: "local.kubun.dev/rewinds",
  /** On a claim: how long its pods may be frozen for a copy, such as `30s`. */
  freezeTimeout: "local.kubun.dev/freeze-timeout",
  /** On a claim that `agent volume import` has created: `true`. The first application that needs the claim adopts it. */
  imported: "local.kubun.dev/imported",
} as const;

/** The first path segment of the kubelet's routes. */
export type LocalStorageKind = "localVolumes" | "localSnapshots";

/** The local provisioner's request to a kubelet: create a volume or snapshot as a copy of another on the same node. */
export interface VolumeCopyRequest {
  readonly from: { readonly kind: LocalStorageKind; readonly handle: string };
  /** 0 for a snapshot. */
  readonly sizeBytes: number;
  /** A source that no pod has used yet may have no directory, and then counts as empty. */
  readonly mayBeMissing: boolean;
}

/** One copy pass in which a kubelet fetches a volume from another node. */
export interface VolumeTransferRequest {
  readonly from: {
    readonly nodeName: string;
    readonly address: string;
    readonly port: number;
    readonly directory: string;
  };
  readonly sizeBytes: number;
  /** Passes made while the pods run are numbered. The directory appears after the last pass. */
  readonly pass: number | "last";
}

const hostnameLabel = "kubernetes.io/hostname";

export const isLocalVolume = ({ spec }: Draft<PersistentVolume>): boolean => spec?.csi?.driver === localVolumeDriver;

export const localDirectoryOf = ({ metadata, spec }: Manifest<PersistentVolume>): string =>
  metadata.annotations?.[localVolumeAnnotations.directory] ?? spec.csi!.volumeHandle;

/** The built-in class of replicated volumes. Another class gets them with the parameter `replicated: "true"`. */
export const replicatedClassName = "replicated";

/** A node declares this feature (KEP-5328) if it can have a btrfs pool. */
export const replicatedVolumesFeature = "ReplicatedVolumes";

export const supportsReplicatedVolumes = ({ status }: Node): boolean =>
  status?.declaredFeatures?.includes(replicatedVolumesFeature) ?? false;

export const isReplicatedClass = ({ provisioner, parameters }: StorageClass): boolean =>
  provisioner === localVolumeDriver && parameters?.["replicated"] === "true";

export const isInAllowedTopologies = ({ allowedTopologies: terms = [] }: StorageClass, { metadata }: Node): boolean =>
  terms.length === 0 ||
  terms.some(({ matchLabelExpressions = [] }) =>
    matchLabelExpressions.every(
      ({ key, values }) => metadata.labels?.[key] !== undefined && values.includes(metadata.labels[key]),
    ),
  );

/** A directory's name says whether it is in its node's btrfs pool, so every reference to it leads to the right place. */
const replicatedPrefix = "replicated.";

export const isReplicatedDirectory = (name: string): boolean => name.startsWith(replicatedPrefix);

export const isReplicatedVolume = (volume: Manifest<PersistentVolume>): boolean =>
  isLocalVolume(volume) && isReplicatedDirectory(localDirectoryOf(volume));

/** Returns an empty string for a volume that was created manually without a node. */
export const localVolumeNodeOf = ({ spec }: Manifest<PersistentVolume>): string =>
  spec?.nodeAffinity?.required?.nodeSelectorTerms[0]?.matchExpressions?.[0]?.values?.[0] ?? "";

export const isLocalVolumeUsed = ({ metadata }: Draft<PersistentVolume>): boolean =>
  metadata.annotations?.[localVolumeAnnotations.used] !== undefined;

export const volumeNodeAffinityFor = (nodeName: string): VolumeNodeAffinity => ({
  required: { nodeSelectorTerms: [{ matchExpressions: [{ key: hostnameLabel, operator: "In", values: [nodeName] }] }] },
});

export interface LocalVolumeLocation {
  readonly nodeName: string;
  readonly directory: string;
}

export const isVolumeAt = (volume: Manifest<PersistentVolume>, { nodeName, directory }: LocalVolumeLocation): boolean =>
  localVolumeNodeOf(volume) === nodeName && localDirectoryOf(volume) === directory;

/**
 * Returns a merge patch for a claim that makes a waiting pod recheck its volume, because kubelets watch claims but not
 * volumes. `change` must differ from the previous patch.
 */
export const pvcResyncPatchOf = (nodeName: string, change: string): object => ({
  metadata: { annotations: { "volume.kubernetes.io/selected-node": nodeName, "local.kubun.dev/last-change": change } },
});

export interface NewLocalVolume {
  readonly name: string;
  readonly nodeName: string;
  readonly reclaimPolicy: PersistentVolumeSpec["persistentVolumeReclaimPolicy"];
  readonly annotations: Readonly<Record<string, string>>;
  /** Defaults to whether the claim has the built-in replicated class. */
  readonly isReplicated?: boolean;
}

/** Returns a volume that is reserved for the claim. */
export function newLocalVolume(
  { metadata, spec }: Manifest<PersistentVolumeClaim>,
  {
    name,
    nodeName,
    reclaimPolicy,
    annotations,
    isReplicated = spec.storageClassName === replicatedClassName,
  }: NewLocalVolume,
): Manifest<PersistentVolume> {
  const { namespace, uid, resourceVersion } = metadata;
  return {
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: {
      name,
      annotations: {
        "pv.kubernetes.io/provisioned-by": localVolumeDriver,
        ...(isReplicated && { [localVolumeAnnotations.directory]: replicatedPrefix + name }),
        ...annotations,
      },
    },
    spec: {
      accessModes: [...new Set(spec.accessModes)],
      capacity: { storage: spec.resources!.requests!["storage"]! },
      claimRef: {
        apiVersion: "v1",
        kind: "PersistentVolumeClaim",
        name: metadata.name,
        namespace,
        uid,
        resourceVersion,
      },
      csi: { driver: localVolumeDriver, volumeHandle: name },
      nodeAffinity: volumeNodeAffinityFor(nodeName),
      persistentVolumeReclaimPolicy: reclaimPolicy,
      storageClassName:
        metadata.annotations?.["volume.beta.kubernetes.io/storage-class"] ?? spec.storageClassName ?? "",
      volumeMode: spec.volumeMode,
      ...(spec.volumeAttributesClassName && { volumeAttributesClassName: spec.volumeAttributesClassName }),
    },
  };
}

/** Returns a new directory name for the volume. `unique` consists of lowercase letters and digits. */
export const newVolumeDirectoryName = (
  volume: Manifest<PersistentVolume>,
  unique: string,
  isReplicated = isReplicatedVolume(volume),
): string => `${isReplicated ? replicatedPrefix : ""}${volume.spec.csi!.volumeHandle}.${unique}`;

/** Callers pair many pods with many volumes, and a tenant chooses how many claims a pod has. */
const claimNames = new WeakMap<Pod, ReadonlySet<string | undefined>>();

/** Reports whether the pod is unfinished and uses the claim that the volume is bound to. */
export function usesVolume(pod: Pod, volume: Draft<PersistentVolume>): boolean {
  const { metadata, spec, status } = pod;
  const { namespace, name } = volume.spec?.claimRef ?? {};
  if (metadata.namespace !== namespace || status?.phase === "Succeeded" || status?.phase === "Failed") return false;
  // A pod that names a deleted claim means a later one.
  if (volume.status?.phase === "Released") return false;
  const findNames = () =>
    new Set(
      spec?.volumes?.map((each) =>
        each.ephemeral ? `${metadata.name}-${each.name}` : each.persistentVolumeClaim?.claimName,
      ),
    );
  return claimNames.getOrInsertComputed(pod, findNames).has(name);
}

/** Returns the pods that use a claim, or will when they start. */
export const claimUsersOf = (
  pods: readonly Pod[],
  claimRef: Pick<ObjectReference, "namespace" | "name">,
): readonly Pod[] =>
  pods.filter((pod) => usesVolume(pod, { metadata: {}, spec: { claimRef } }) && !isMountOnlyPod(pod));

/** Volumes and pods that must be on the same node. */
export interface VolumeGroup {
  readonly volumes: readonly PersistentVolume[];
  readonly pods: readonly Pod[];
}

/**
 * Returns the transitive closure of a volume: its pods, their other local volumes on the same node, those volumes'
 * pods, and so on.
 */
export function volumeGroupOf(
  first: PersistentVolume,
  allVolumes: readonly PersistentVolume[],
  allPods: readonly Pod[],
): VolumeGroup {
  const neighbors = allVolumes.filter(
    (volume) =>
      isLocalVolume(volume) &&
      localVolumeNodeOf(volume) === localVolumeNodeOf(first) &&
      volume.status?.phase === "Bound",
  );
  const volumes = new Map([[first.metadata.name, first]]);
  const pods = new Set<Pod>();
  // Map iteration also visits entries that are added during the loop.
  for (const volume of volumes.values()) {
    for (const pod of allPods.filter((each) => !pods.has(each) && usesVolume(each, volume))) {
      pods.add(pod);
      for (const other of neighbors) {
        if (!volumes.has(other.metadata.name) && usesVolume(pod, other)) volumes.set(other.metadata.name, other);
      }
    }
  }
  return { volumes: [...volumes.values()], pods: [...pods] };
}

/**
 * Reports whether the pod must be replaced to pick up a volume's new directory. A pod that is still waiting on the
 * right node mounts it without a restart. The pod of an import or export never has a sandbox.
 */
export function mustRestartForVolume(pod: Pod, nodeName: string): boolean {
  const { spec, status } = pod;
  if (!spec?.nodeName) return false;
  const hasSandbox = isConditionTrue(status?.conditions, "PodReadyToStartContainers") || status?.phase === "Running";
  return spec.nodeName !== nodeName || hasSandbox || isMountOnlyPod(pod);
}
