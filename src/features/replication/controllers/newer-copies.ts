/**
 * Keeps the standby's copy of a volume that was given other files, such as from a backup, while its own were lost. That
 * copy may be the only one with the latest writes, and the standby would delete it as unused.
 */
import { resourceReferences } from "#api/client/index.ts";
import { formerDirectoriesOf, formerDirectoryAnnotationsOf, newVolumeDirectoryName, storageBytes } from "#api/index.ts";
import { callKubelet } from "#api/kubelet/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import type { ControllerContext } from "#control/controllers/public.ts";
import { standbyRoutes, type VolumeReplication } from "../api/index.ts";

/** Turns the copies of those files into directories, which their volumes then list as newer files. Idempotent. */
export async function setNewerCopiesAside(
  context: Pick<ControllerContext, "world" | "client">,
  { metadata: { name }, spec }: VolumeReplication,
  { standby, volumes }: { readonly standby: string; readonly volumes: readonly PersistentVolume[] },
): Promise<void> {
  const { copy } = await callKubelet(context, standby, standbyRoutes.state, { name });
  for (const volume of volumes) {
    const listed = formerDirectoriesOf(volume, "newerFiles");
    const snapshot = copy?.snapshots.find(({ directory }) => listed.includes(`${spec.nodeName}/${directory}`));
    if (snapshot === undefined) continue;
    const { directory: sourceDirectory, generation } = snapshot;
    const targetDirectory = newVolumeDirectoryName(volume, generation.slice(0, 8), true);
    const id = `${standby}/${targetDirectory}`;
    if (listed.includes(id)) continue;

    const promoted = {
      sourceDirectory,
      targetDirectory,
      generation,
      capacityBytes: storageBytes(volume.spec.capacity),
    };
    await callKubelet(context, standby, standbyRoutes.promote, { name, volumes: [promoted] });
    const { resourceVersion } = volume.metadata;
    const patch = {
      metadata: { resourceVersion, annotations: formerDirectoryAnnotationsOf(volume, "newerFiles", id) },
    };
    await context.client.patch(resourceReferences.persistentVolumes, volume.metadata, patch, { type: "merge" });
  }
}
