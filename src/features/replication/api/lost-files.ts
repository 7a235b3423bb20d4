import { formerDirectoriesOf, isLocalVolume, isReplicatedDirectory, isVolumeAt } from "#api/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import type { VolumeReplication } from "./volume-replication.ts";

/** A replicated directory that was unreachable or missing when its volume was given other files. */
export interface LostDirectory {
  readonly volume: PersistentVolume;
  readonly nodeName: string;
  readonly directory: string;
}

export const lostDirectoriesOf = (volume: PersistentVolume): readonly LostDirectory[] =>
  formerDirectoriesOf(volume, "newerFiles").flatMap((id) => {
    const [nodeName = "", directory = ""] = id.split("/");
    return isReplicatedDirectory(directory) ? { volume, nodeName, directory } : [];
  });

/** Returns the lost directories of the replication's primary, except those that a volume uses again. */
export const lostDirectoriesOn = ({ spec }: VolumeReplication, volumes: readonly PersistentVolume[]) =>
  volumes
    .filter((volume) => volume.spec.claimRef?.namespace === spec.namespace)
    .flatMap(lostDirectoriesOf)
    .filter((lost) => lost.nodeName === spec.nodeName)
    .filter((lost) => !volumes.some((volume) => isLocalVolume(volume) && isVolumeAt(volume, lost)));
