/** NFS volumes, inline and persistent. */
import type { NFSVolumeSource } from "#api/types/core.v1.ts";
import { createPodMounts, type PodMountsOptions } from "./pod-mounts.ts";
import type { ReadyVolume, VolumePlugin, VolumeRequest } from "./volume-plugin.ts";

export function createNfsVolumes(of: PodMountsOptions): VolumePlugin {
  const { storage } = of.host;
  const mounts = createPodMounts(of, "nfs");

  async function setUp(source: NFSVolumeSource, request: VolumeRequest): Promise<ReadyVolume> {
    const { persistent, signal } = request;
    const readOnly = request.readOnly || source.readOnly === true;
    const options = [...(persistent?.spec?.mountOptions ?? []), ...(readOnly ? ["ro"] : [])];
    const path = await mounts.make(request);
    await storage.mountNfs({ server: source.server, path: source.path, options }, path, signal);
    return { path, readOnly, takesGroup: false, usage: () => storage.remoteUsage(path) };
  }

  return {
    setUp(request) {
      const source = request.volume.nfs ?? request.persistent?.spec?.nfs;
      return source && setUp(source, request);
    },
    tearDown: mounts.tearDown,
  };
}
