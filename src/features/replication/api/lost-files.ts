import { formerDirectoriesOf } from "#api/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import type { VolumeReplication } from "./volume-replication.ts";

/** Returns the volumes that have left lost files on the replication's primary. */
export const volumesWithLostFiles = ({ spec }: VolumeReplication, volumes: readonly PersistentVolume[]) =>
  volumes.filter((volume) =>
    formerDirectoriesOf(volume, "newerFiles").some((id) => id.startsWith(`${spec.nodeName}/`)),
  );
