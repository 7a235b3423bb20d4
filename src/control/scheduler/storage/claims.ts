/** PersistentVolumeClaims of pods. Pure. */
import { isControlledBy } from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import type { CSIDriver, CSINode, CSIStorageCapacity, StorageClass } from "#api/types/storage.v1.ts";

export interface StorageLister {
  /** The key is `namespace/name`. */
  readonly claim: (key: string) => PersistentVolumeClaim | undefined;
  readonly volume: (name: string) => PersistentVolume | undefined;
  /** Returns the class's volumes that are neither bound nor reserved. */
  readonly freeVolumes: (storageClass: string) => Iterable<PersistentVolume>;
  readonly storageClass: (name: string) => StorageClass | undefined;
  readonly csiNode: (name: string) => CSINode | undefined;
  /** Returns the lowest volume limit for this driver on any node, or infinity if there is none. */
  readonly attachableMin: (driver: string) => number;
  readonly csiDriver: (name: string) => CSIDriver | undefined;
  /** Returns free storage of a class, by topology. */
  readonly capacities: (storageClass: string) => Iterable<CSIStorageCapacity>;
}

export const annSelectedNode = "volume.kubernetes.io/selected-node";
export const annBindCompleted = "pv.kubernetes.io/bind-completed";

const none: readonly string[] = [];

/** Returns the `namespace/name` of the claims of a pod's volumes. */
export function claimKeys({ metadata, spec }: Pod): readonly string[] {
  let keys: string[] | undefined;
  for (const { name, persistentVolumeClaim, ephemeral } of spec?.volumes ?? []) {
    if (persistentVolumeClaim) (keys ??= []).push(`${metadata.namespace}/${persistentVolumeClaim.claimName}`);
    else if (ephemeral) (keys ??= []).push(`${metadata.namespace}/${metadata.name}-${name}`);
  }
  // Every pod retains the result and most have no PVCs, so share one empty list.
  return keys ?? none;
}

/** Returns whether the pod names disks directly, without a claim. */
export function hasInlineDisks({ spec }: Pod): boolean {
  return (spec?.volumes ?? []).some(
    (each) => each.gcePersistentDisk ?? each.awsElasticBlockStore ?? each.iscsi ?? each.rbd,
  );
}

/** Returns the reason that the pod's PVCs rule out every node, if any. */
export function pvcBlockReason(pod: Pod, storage: StorageLister): string | undefined {
  for (const volume of pod.spec?.volumes ?? []) {
    const [key] = claimKeys({ ...pod, spec: { containers: [], volumes: [volume] } });
    if (key === undefined) continue;
    const claim = storage.claim(key);
    const name = JSON.stringify(key.slice(key.indexOf("/") + 1));
    if (!claim) {
      if (!volume.ephemeral) return `persistentvolumeclaim ${name} not found`;
      return `waiting for ephemeral volume controller to create the persistentvolumeclaim ${name}`;
    }
    if (claim.status?.phase === "Lost") {
      return `persistentvolumeclaim ${name} bound to non-existent persistentvolume ${JSON.stringify(claim.spec?.volumeName ?? "")}`;
    }
    if (claim.metadata.deletionTimestamp) return `persistentvolumeclaim ${name} is being deleted`;
    if (volume.ephemeral && !isControlledBy(claim, pod)) {
      return `PVC ${key} was not created for pod ${pod.metadata.namespace}/${pod.metadata.name} (pod is not owner)`;
    }
  }
  const claims = claimKeys(pod).flatMap((key) => storage.claim(key) ?? []);
  const waits = claims.some((claim) => !isBound(claim) && !waitsForFirstConsumer(claim, storage));
  return waits ? "pod has unbound immediate PersistentVolumeClaims" : undefined;
}

export function isBound({ spec, metadata }: PersistentVolumeClaim): boolean {
  return Boolean(spec?.volumeName) && metadata.annotations?.[annBindCompleted] !== undefined;
}

/** Returns whether the claim gets its volume only after a node is chosen for the pod. */
export function waitsForFirstConsumer({ spec }: PersistentVolumeClaim, storage: StorageLister): boolean {
  const storageClass = storage.storageClass(spec?.storageClassName ?? "");
  return storageClass?.volumeBindingMode === "WaitForFirstConsumer" && !spec?.volumeName;
}
