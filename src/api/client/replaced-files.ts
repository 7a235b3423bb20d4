import {
  type FormerCopy,
  formatTime,
  hasIntactFilesOn,
  isLocalVolumeUsed,
  isNodeReady,
  localVolumeInventories,
  localVolumeNodeOf,
} from "#api/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import { undefinedIfNotFound } from "./if-found.ts";
import { resourceReferences } from "./resources.ts";
import type { Client } from "./types.ts";

/**
 * Describes the volume's current files for a restore that replaces them.
 *
 * @param rewoundTo the time of the new files, if it is known
 */
export async function describeReplacedFiles(
  client: Client,
  volume: PersistentVolume,
  { nowMs, rewoundTo }: { readonly nowMs: number; readonly rewoundTo?: string | undefined },
): Promise<Omit<FormerCopy, "location">> {
  return {
    // Files that the user cannot read now, or their copy on a standby, may have writes that the new directory lacks.
    mayBeNewer: !(await hasFiles(client, volume)),
    cause: "restore",
    dataTime: formatTime(nowMs),
    ...(rewoundTo && { rewoundTo }),
    ...(isLocalVolumeUsed(volume) && { isUnreported: true }),
  };
}

async function hasFiles(client: Client, volume: PersistentVolume): Promise<boolean> {
  const node = { name: localVolumeNodeOf(volume) };
  if (node.name === "") return false;
  const found = await undefinedIfNotFound(client.get(resourceReferences.nodes, node));
  return (
    isNodeReady(found) &&
    hasIntactFilesOn(volume, found, await undefinedIfNotFound(client.get(localVolumeInventories, node)))
  );
}
