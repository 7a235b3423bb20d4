/**
 * Marks a local volume as used once its node reports that the volume's directory exists. If the directory of a used
 * volume later goes missing, the kubelet does not replace it with an empty directory.
 */
import {
  formatTime,
  isLocalVolume,
  isLocalVolumeUsed,
  localVolumeAnnotations,
  localDirectoryOf,
  localVolumeNodeOf,
  localVolumeInventories,
} from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import { defineController, watch } from "../controller.ts";
import { ignoreConflictOrNotFound } from "../shared/writes.ts";

const { persistentVolumes: volumeResource } = resourceReferences;

const unusedByNode = "unused on node";

const isUnused = (volume: PersistentVolume): boolean => isLocalVolume(volume) && !isLocalVolumeUsed(volume);

export const localVolumeUseController = defineController({
  name: "local-volume-use-controller",
  for: volumeResource,
  filter: isUnused,
  concurrency: 2,
  permissions: [{ apiGroups: [""], resources: ["persistentvolumes"], verbs: ["patch"] }],
  setUp({ client, informers, world }, volumes) {
    const inventories = informers.informer(localVolumeInventories);
    volumes.addIndex(unusedByNode, (volume) => (isUnused(volume) ? [localVolumeNodeOf(volume)] : []));
    const unusedOn = (nodeName: string) => volumes.byIndex(unusedByNode, nodeName).map(({ metadata }) => metadata.name);
    return {
      watches: [watch(inventories, ({ metadata }) => unusedOn(metadata.name))],
      async reconcile(volume, name) {
        if (!isUnused(volume)) return undefined;
        const directories = inventories.get(localVolumeNodeOf(volume))?.spec.directories ?? [];
        if (!directories.some((each) => each.kind === "localVolumes" && each.name === localDirectoryOf(volume)))
          return undefined;
        const { resourceVersion } = volume.metadata;
        const annotations = { [localVolumeAnnotations.used]: formatTime(world.clock.now()) };
        await ignoreConflictOrNotFound(
          client.patch(volumeResource, { name }, { metadata: { resourceVersion, annotations } }, { type: "merge" }),
        );
        return undefined;
      },
    };
  },
});
