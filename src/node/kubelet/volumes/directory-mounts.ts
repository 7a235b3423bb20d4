/** Lists the directories of the node that a pod's containers mount, for `VolumePathGuard`. */
import { hostPathOfVolume, normalizeHostPath } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { containersOf, usedVolumesOf } from "../pod/pod-spec.ts";
import type { DirectoryMount } from "../storage/identity/mounted-directories.ts";
import type { PodStorage } from "../storage/pod-storage.ts";

export interface VolumeDirectory extends DirectoryMount {
  readonly volumeName: string;
  readonly containerName: string;
  readonly isPrivileged: boolean;
  /** Whether the container sees what is mounted over the directory later. */
  readonly followsMounts: boolean;
}

/** Returns the mounts of host paths, and of the local and hostPath PersistentVolumes that are set up. */
export function volumeDirectoriesOf(pod: Pod, storage: PodStorage): readonly VolumeDirectory[] {
  const mounts = containersOf(pod).flatMap(({ container }) =>
    (container.volumeMounts ?? []).map((mount) => ({
      ...mount,
      containerName: container.name,
      isPrivileged: container.securityContext?.privileged === true,
    })),
  );
  const byVolume = Map.groupBy(mounts, ({ name }) => name);
  return usedVolumesOf(pod).flatMap(({ name, hostPath }) => {
    const ready = storage.get(pod, name);
    const persistent = storage.boundVolume(pod, name);
    const root = hostPath?.path ?? (ready?.isInDataDirectory ? ready.path : persistent && hostPathOfVolume(persistent));
    const own = byVolume.get(name) ?? [];
    // A pod that provides the mount itself must not wait for it.
    if (root === undefined || own.some(({ mountPropagation }) => mountPropagation === "Bidirectional")) return [];
    return own.map(({ containerName, isPrivileged, mountPath, subPath = "", readOnly, mountPropagation }) => ({
      volumeName: name,
      containerName,
      isPrivileged,
      containerPath: normalizeHostPath(mountPath),
      // A claim is backed up as a whole, and its tenant may rename anything in it.
      path: normalizeHostPath(hostPath ? `${root}/${subPath}` : root),
      holdsData: !readOnly && !ready?.readOnly,
      followsMounts: mountPropagation === "HostToContainer",
    }));
  });
}
