/** Gives a claim the files of another directory, for `agent volume restore` and for an undelete. */
import { type Client, describeReplacedFiles, resourceReferences, switchVolumes } from "#api/client/index.ts";
import {
  controllerOf,
  formatTime,
  isHeldBy,
  localVolumeAnnotations,
  type LocalVolumeLocation,
  mustRestartForVolume,
  newLocalVolume,
  usesVolume,
  type VolumeHolder,
  volumeRecordOf,
} from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";

/** No Restore can have this name. If the client is interrupted, the leader finishes the switch. */
const holder = { kind: "restore", name: "" } as const;

export type NewLocation = LocalVolumeLocation & { readonly annotations: Readonly<Record<string, string | null>> };

/** Sets the current files aside. Returns the pods that were deleted. */
export async function switchDirectory(
  client: Client,
  volume: PersistentVolume,
  { nodeName, directory, annotations }: NewLocation,
  nowMs: number,
): Promise<readonly Pod[]> {
  const from = volumeRecordOf(volume).current;
  const to = `${nodeName}/${directory}`;
  const kept = from === to ? undefined : await describeReplacedFiles(client, volume, { nowMs });
  return switchVolumes(client, holder, [{ volume, from, to, nowMs, kept, annotations }], () => false);
}

export const usedLocation = (location: LocalVolumeLocation, nowMs: number): NewLocation => ({
  ...location,
  annotations: { [localVolumeAnnotations.used]: formatTime(nowMs) },
});

/** Returns the operation that must finish before a switch. */
export function blockingHolderOf(volume: PersistentVolume): VolumeHolder | undefined {
  const record = volumeRecordOf(volume);
  return record.holder?.kind === "conflict" || isHeldBy(record, holder) ? undefined : record.holder;
}

/** Returns a pod that a switch to this node would delete, and that no controller recreates. */
export const findBarePod = (pods: readonly Pod[], volume: PersistentVolume, nodeName: string): Pod | undefined =>
  pods.find((pod) => usesVolume(pod, volume) && mustRestartForVolume(pod, nodeName) && controllerOf(pod) === undefined);

/** The files are older than this claim, so they are retained when the claim is deleted. */
export async function createVolume(
  client: Client,
  claim: PersistentVolumeClaim,
  { nodeName, directory, annotations }: NewLocation,
  inherited: Readonly<Record<string, string>>,
): Promise<void> {
  const volume = newLocalVolume(claim, {
    name: claim.spec?.volumeName || `pvc-${claim.metadata.uid}`,
    nodeName,
    reclaimPolicy: "Retain",
    annotations: {
      ...inherited,
      ...(annotations as Record<string, string>),
      [localVolumeAnnotations.directory]: directory,
    },
  });
  await client.create(resourceReferences.persistentVolumes, volume);
}
