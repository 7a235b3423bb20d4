/** Relates a local volume to the directories on the nodes. Pure. */
import type { LocalVolumeInventory } from "../bundled/local-volume-inventory.ts";
import { isNodeReady } from "../kinds/core/v1/node-status.ts";
import {
  isLocalVolumeUsed,
  isReplicatedVolume,
  localDirectoryOf,
  localVolumeAnnotations,
} from "../kinds/storage/local-volumes.ts";
import type { Manifest } from "../meta/object.ts";
import type { Node, PersistentVolume } from "../types/core.v1.ts";

/** Returns what the labels of the volume's directories have as `volumeUid`. An undelete does not change it. */
export const firstUidOf = ({ metadata }: PersistentVolume): string =>
  metadata.annotations?.[localVolumeAnnotations.firstUid] ?? metadata.uid;

/** Reports whether the volume's node is ready, lists its directory, and knows of no damage in it. */
export function hasIntactFilesOn(
  volume: Manifest<PersistentVolume>,
  node: Node | undefined,
  inventory: LocalVolumeInventory | undefined,
): boolean {
  const entry = inventory?.spec.directories.find(({ name }) => name === localDirectoryOf(volume));
  return isNodeReady(node) && entry !== undefined && entry.damage === undefined;
}

/** Reports whether the volume's claim is gone, and the volume is about to follow. */
export const isBeingReclaimed = ({ spec, status }: PersistentVolume): boolean =>
  status?.phase === "Released" && spec.persistentVolumeReclaimPolicy === "Delete";

/**
 * Only a volume's own files are kept when it is deleted. Reports whether those are lost or damaged, and a standby may
 * have a copy.
 */
export const needsStandbyCopy = (
  volume: PersistentVolume,
  node: Node | undefined,
  inventory: LocalVolumeInventory | undefined,
): boolean =>
  isBeingReclaimed(volume) &&
  isReplicatedVolume(volume) &&
  isLocalVolumeUsed(volume) &&
  !hasIntactFilesOn(volume, node, inventory) &&
  volume.metadata.annotations?.[localVolumeAnnotations.noStandbyCopy] === undefined;
