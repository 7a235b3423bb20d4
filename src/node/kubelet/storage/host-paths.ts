/** PersistentVolumes of the types `hostPath` and `local`: directories and devices that an administrator has prepared. */
import { KeyedLock } from "#lib/base/index.ts";
import { createPodMounts, type PodMountsOptions } from "./pod-mounts.ts";
import type { ReadyVolume, VolumePlugin, VolumeRequest } from "./volume-plugin.ts";

export function createHostPaths(of: PodMountsOptions): VolumePlugin {
  const { host } = of;
  const mounts = createPodMounts(of, "local-volume");
  /** Each device has a lock. Two pods may start at once, and only one of them may format it. */
  const locks = new KeyedLock();

  async function setUp(path: string, request: VolumeRequest): Promise<ReadyVolume> {
    const { persistent, readOnly } = request;
    const { hostPath, volumeMode } = persistent!.spec!;
    const isBlock = volumeMode === "Block";
    if (!hostPath && !isBlock && (await host.storage.isBlockDevice(path))) return mountDevice(path, request);
    await host.prepareHostPath(path, isBlock ? "BlockDevice" : (hostPath?.type ?? "Directory"));
    const usage = async () => (isBlock ? undefined : host.fileSystem(path));
    // As upstream, a pod cannot give the files of a hostPath to its group.
    if (hostPath) return { path, readOnly, takesGroup: false, usage };
    // What the administrator has enlarged needs nothing more.
    return { path, readOnly, takesGroup: !isBlock, usage, expand: async () => undefined };
  }

  /**
   * All mounts of a device are writable or none is, so the `readOnly` of a pod applies only to the mounts of its
   * containers.
   */
  async function mountDevice(device: string, request: VolumeRequest): Promise<ReadyVolume> {
    const { local, mountOptions: options = [] } = request.persistent!.spec!;
    const { readOnly, signal } = request;
    const disk = { device, fsType: local!.fsType || undefined, options, mayFormat: !readOnly };
    const path = await mounts.make(request);
    await locks.run(device, () => host.storage.mountDisk(disk, path, signal));
    const expand = () => host.storage.growDisk(device, path);
    return { path, readOnly, takesGroup: true, usage: () => host.fileSystem(path), expand };
  }

  return {
    setUp(request) {
      const { hostPath, local } = request.persistent?.spec ?? {};
      const path = (hostPath ?? local)?.path;
      return path === undefined ? undefined : setUp(path, request);
    },
    tearDown: mounts.tearDown,
  };
}
