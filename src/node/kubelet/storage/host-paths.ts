/** PersistentVolumes of the types `hostPath` and `local`: directories and devices that an administrator has prepared. */
import type { KubeletHost } from "../host.ts";
import type { ReadyVolume, VolumePlugin, VolumeRequest } from "./volume-plugin.ts";

export function createHostPaths(host: KubeletHost): VolumePlugin {
  async function setUp(path: string, { persistent, readOnly }: VolumeRequest): Promise<ReadyVolume> {
    const { hostPath, volumeMode } = persistent!.spec!;
    const isBlock = volumeMode === "Block";
    await host.prepareHostPath(path, isBlock ? "BlockDevice" : (hostPath?.type ?? "Directory"));
    const usage = async () => (isBlock ? undefined : host.fileSystem(path));
    // As upstream, a pod cannot give the files of a hostPath to its group.
    return { path, readOnly, takesGroup: !hostPath && !isBlock, usage };
  }
  return {
    setUp(request) {
      const { hostPath, local } = request.persistent?.spec ?? {};
      const path = (hostPath ?? local)?.path;
      return path === undefined ? undefined : setUp(path, request);
    },
  };
}
