/** Plans the replacement of a volume's files from a backup, for the CLI and the dashboard. */
import { controllerOf, localVolumeNodeOf, mustRestartForVolume, volumeGroupOf } from "#api/index.ts";
import type { PersistentVolume, Pod } from "#api/types/core.v1.ts";
import { savedVolumeOf } from "./backup-sources.ts";
import type { Backup } from "./kinds/backup.ts";

interface VolumeRestoreInput {
  readonly volume: PersistentVolume;
  readonly backup: Backup;
  /** The name of the volume in the backup. */
  readonly source: string;
  readonly changesNode: boolean;
  readonly volumes: readonly PersistentVolume[];
  readonly pods: readonly Pod[];
}

/** All local volumes of a pod must be on one node, so the volumes move to a new node together. */
export function planVolumeRestore({ volume, backup, source, changesNode, volumes, pods }: VolumeRestoreInput) {
  const group = volumeGroupOf(volume, changesNode ? volumes : [], pods);
  return {
    replaced: group.volumes,
    /** The Restore's `spec.volumes`. */
    wanted: group.volumes.map((each) => {
      const volumeName = each.metadata.name;
      return each === volume
        ? { source, volumeName, claimUid: each.spec.claimRef!.uid }
        : { source: savedVolumeOf(each, backup)?.name ?? volumeName, volumeName };
    }),
    /** A volume that must move too, but is not in the backup. */
    unsaved: group.volumes.find((each) => each !== volume && !savedVolumeOf(each, backup)),
    /** A pod that would be deleted, and that no controller recreates. */
    barePod: group.pods.find(
      (pod) => controllerOf(pod) === undefined && (changesNode || mustRestartForVolume(pod, localVolumeNodeOf(volume))),
    ),
  };
}
