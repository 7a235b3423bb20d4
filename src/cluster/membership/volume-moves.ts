/** Asks for the local volumes of a node to be moved. The controller of VolumeMoves does the work. */
import { type Client, ifFound, resourceReferences } from "#api/client/index.ts";
import {
  hasMoveEnded,
  isLocalVolume,
  isLocalVolumeUsed,
  localNodeOf,
  type VolumeMove,
  volumeMoves,
} from "#api/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";

/**
 * Resolves with the volumes of the node that hold data worth a move. Those of ephemeral claims end with their pods, and
 * those of deleted claims are deleted unless their policy keeps them.
 */
export async function findMovableVolumes(client: Client, nodeName: string): Promise<readonly PersistentVolume[]> {
  const { items } = await client.list(resourceReferences.persistentVolumes, {});
  const movable: PersistentVolume[] = [];
  for (const volume of items) {
    if (!isLocalVolume(volume) || localNodeOf(volume) !== nodeName || !isLocalVolumeUsed(volume)) continue;
    if (await isLasting(client, volume)) movable.push(volume);
  }
  return movable;
}

async function isLasting(client: Client, { spec }: PersistentVolume): Promise<boolean> {
  if (spec!.persistentVolumeReclaimPolicy !== "Delete") return true;
  const { namespace, name = "", uid } = spec!.claimRef ?? {};
  const claim =
    name === "" ? undefined : await ifFound(client.get(resourceReferences.persistentVolumeClaims, { namespace, name }));
  if (claim === undefined || claim.metadata.uid !== uid || claim.metadata.deletionTimestamp) return false;
  return !claim.metadata.ownerReferences?.some(({ kind, controller }) => controller && kind === "Pod");
}

/** A move has the name of its volume. One that is under way goes on, and one that has ended is replaced. */
export async function startMove(client: Client, spec: VolumeMove["spec"]): Promise<VolumeMove> {
  const name = spec.volumeName;
  const present = await ifFound(client.get(volumeMoves, { name }));
  if (present !== undefined && !hasMoveEnded(present)) return present;
  if (present !== undefined) {
    const { uid } = present.metadata;
    // The controller may not have removed its finalizer yet.
    await ifFound(client.patch(volumeMoves, { name }, { metadata: { uid, finalizers: null } }, { type: "merge" }));
    await ifFound(client.delete(volumeMoves, { name }, { preconditions: { uid } }));
  }
  return client.create(volumeMoves, { metadata: { name }, spec });
}
