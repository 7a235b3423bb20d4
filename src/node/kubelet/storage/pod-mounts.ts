/**
 * Manages the mount points of one volume type. Each pod has its own mounts. No file records the mounts, so the kubelet
 * finds them by their mount points.
 */
import type { KubeletHost } from "../host.ts";
import type { VolumeRequest } from "./volume-plugin.ts";

export interface PodMountsOptions {
  readonly host: KubeletHost;
  readonly podDirectory: (podUid: string) => string;
}

/** `type` is the name in upstream's directory layout, such as `nfs`. */
export function createPodMounts({ host, podDirectory }: PodMountsOptions, type: string) {
  const directoryOf = (podUid: string) => `${podDirectory(podUid)}/volumes/kubernetes.io~${type}`;
  return {
    /** Creates the mount point and returns its path. */
    async make({ pod, volume }: VolumeRequest): Promise<string> {
      const path = `${directoryOf(pod.metadata.uid)}/${volume.name}`;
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
