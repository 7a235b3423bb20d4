/** Requests moves of a node's local volumes. The VolumeMove controller performs them. */
import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import {
  isVolumeMoveFinished,
  isLocalVolume,
  isLocalVolumeUsed,
  isNodeReady,
  localVolumeNodeOf,
  type VolumeMove,
  volumeMoves,
} from "#api/index.ts";
import type { Node, PersistentVolume } from "#api/types/core.v1.ts";

/**
 * Returns the node's volumes that are worth moving. This excludes volumes that will be deleted anyway: those of
 * ephemeral or deleted claims, unless the reclaim policy retains them.
 */
export async function findMovableVolumes(client: Client, nodeName: string): Promise<readonly PersistentVolume[]> {
  const { items } = await client.list(resourceReferences.persistentVolumes, {});
  const movable: PersistentVolume[] = [];
  for (const volume of items) {
    if (!isLocalVolume(volume) || localVolumeNodeOf(volume) !== nodeName || !isLocalVolumeUsed(volume)) continue;
    if (await outlivesPod(client, volume)) movable.push(volume);
  }
  return movable;
}

async function outlivesPod(client: Client, { spec }: PersistentVolume): Promise<boolean> {
  if (spec.persistentVolumeReclaimPolicy !== "Delete") return true;
  const { namespace, name = "", uid } = spec.claimRef ?? {};
  const claim =
    name === ""
      ? undefined
      : await undefinedIfNotFound(client.get(resourceReferences.persistentVolumeClaims, { namespace, name }));
  if (claim === undefined || claim.metadata.uid !== uid || claim.metadata.deletionTimestamp) return false;
  return !claim.metadata.ownerReferences?.some(({ kind, controller }) => controller && kind === "Pod");
}

/** A necessary condition. The VolumeMove controller also checks the disk, and whether the volume's pods fit. */
export const canReceiveVolumes = (node: Node): boolean => isNodeReady(node) && !node.spec?.unschedulable;

/** Names a volume as its user knows it: `NAMESPACE/CLAIM`, or its own name if it has no claim. */
export const volumeDisplayName = ({ metadata, spec }: PersistentVolume): string =>
  spec?.claimRef ? `${spec.claimRef.namespace}/${spec.claimRef.name}` : metadata.name;

/** A move is named after its volume. A move in progress is returned as is, and a finished one is replaced. */
export async function startVolumeMove(client: Client, spec: VolumeMove["spec"]): Promise<VolumeMove> {
  const name = spec.volumeName;
  const present = await undefinedIfNotFound(client.get(volumeMoves, { name }));
  if (present !== undefined && !isVolumeMoveFinished(present)) return present;
  if (present !== undefined) {
    const { uid } = present.metadata;
    // The controller may not have removed its finalizer yet.
    await undefinedIfNotFound(
      client.patch(volumeMoves, { name }, { metadata: { uid, finalizers: null } }, { type: "merge" }),
    );
    await undefinedIfNotFound(client.delete(volumeMoves, { name }, { preconditions: { uid } }));
  }
  return client.create(volumeMoves, { metadata: { name }, spec });
}
