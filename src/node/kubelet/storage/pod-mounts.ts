/** The mount points of one type of volume. Each pod has mounts of its own, and the mount points are the only record. */
import type { KubeletHost } from "../host.ts";
import type { VolumeRequest } from "./volume-plugin.ts";

export interface PodMountsOptions {
  readonly host: KubeletHost;
  readonly podDirectory: (podUid: string) => string;
}

/** `type` is named as in upstream's folders, such as `nfs`. */
export function createPodMounts({ host, podDirectory }: PodMountsOptions, type: string) {
  const directoryOf = (podUid: string) => `${podDirectory(podUid)}/volumes/kubernetes.io~${type}`;
  return {
    /** Resolves with the path of the mount point. */
    async make({ pod, volume }: VolumeRequest): Promise<string> {
      const path = `${directoryOf(pod.metadata.uid!)}/${volume.name}`;
      await host.storage.makeMountPoint(path);
      return path;
    },
    async tearDown(podUid: string): Promise<void> {
      const directory = directoryOf(podUid);
      for (const name of await host.list(directory)) {
        await host.storage.removeMountPoint(`${directory}/${name}`, directory);
      }
    },
  };
}
