/** NFS volumes, inline and persistent. Each pod has mounts of its own, and the mount points are the only record. */
import type { NFSVolumeSource } from "../../../api/types/core.v1.ts";
import type { KubeletHost } from "../host.ts";
import type { ReadyVolume, VolumePlugin, VolumeRequest } from "./volume-plugin.ts";

export function createNfsVolumes(host: KubeletHost, podDirectory: (podUid: string) => string): VolumePlugin {
  const directoryOf = (podUid: string) => `${podDirectory(podUid)}/volumes/kubernetes.io~nfs`;

  async function setUp(source: NFSVolumeSource, request: VolumeRequest): Promise<ReadyVolume> {
    const { pod, volume, persistent, signal } = request;
    const path = `${directoryOf(pod.metadata.uid!)}/${volume.name}`;
    const readOnly = request.readOnly || source.readOnly === true;
    const options = [...(persistent?.spec?.mountOptions ?? []), ...(readOnly ? ["ro"] : [])];
    await host.storage.makeMountPoint(path);
    await host.storage.mountNfs({ server: source.server, path: source.path, options }, path, signal);
    return { path, readOnly, takesGroup: false, usage: () => host.storage.remoteUsage(path) };
  }

  return {
    setUp(request) {
      const source = request.volume.nfs ?? request.persistent?.spec?.nfs;
      return source && setUp(source, request);
    },
    async tearDown(podUid) {
      const directory = directoryOf(podUid);
      for (const name of await host.list(directory)) {
        await host.storage.removeMountPoint(`${directory}/${name}`, directory);
      }
    },
  };
}
