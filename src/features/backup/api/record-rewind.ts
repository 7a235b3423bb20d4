import { type Client, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import {
  isLocalVolumeUsed,
  localDirectoryOf,
  localVolumeAnnotations,
  localVolumeNodeOf,
  type Manifest,
} from "#api/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import { type Rewind, rewindsAnnotationWith } from "./rewinds.ts";

const { persistentVolumeClaims: claims } = resourceReferences;

/**
 * Call this before you switch the volume to other files, so that no interruption leaves a rewind unreported. Does
 * nothing for a volume without a claim, or one that no pod has used. Idempotent.
 *
 * @param undone a former directory that the volume gets back, as `NODE/DIRECTORY`; its rewind is no longer reported
 */
export async function recordRewind(
  client: Client,
  volume: Manifest<PersistentVolume>,
  rewind: Omit<Rewind, "directory">,
  undone?: string,
): Promise<void> {
  const { namespace, name } = volume.spec.claimRef ?? {};
  if (name === undefined || volume.status?.phase !== "Bound" || !isLocalVolumeUsed(volume)) return;
  const claim = await undefinedIfNotFound(client.get(claims, { namespace, name }));
  if (claim === undefined) return;
  const directory = `${localVolumeNodeOf(volume)}/${localDirectoryOf(volume)}`;
  const annotations = {
    [localVolumeAnnotations.rewinds]: rewindsAnnotationWith(claim, { ...rewind, directory }, undone),
  };
  // Without a precondition, a tenant who keeps editing the claim cannot delay the restore.
  await undefinedIfNotFound(
    client.patch(claims, { namespace, name }, { metadata: { annotations } }, { type: "merge" }),
  );
}
