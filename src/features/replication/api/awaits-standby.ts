import { isBeingReclaimed, type LiveObject, localVolumeNodeOf, needsStandbyCopy, volumeHolderOf } from "#api/index.ts";
import type { CoreClusterState } from "#api/problems/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";

/** Reports whether a deleted claim's volume has lost its files, and has not begun to fail over. */
export function awaitsStandby(volume: PersistentVolume, { nodes, localVolumeInventories }: CoreClusterState): boolean {
  if (!isBeingReclaimed(volume) || volumeHolderOf(volume)) return false;
  const isOfPrimary = ({ metadata }: LiveObject): boolean => metadata.name === localVolumeNodeOf(volume);
  return needsStandbyCopy(volume, nodes?.find(isOfPrimary), localVolumeInventories?.find(isOfPrimary));
}
