/**
 * `hostPath` and `local` PersistentVolumes: directories and devices that an administrator has prepared.
 *
 * @see k8s.io/kubernetes/pkg/volume/hostpath
 * @see k8s.io/kubernetes/pkg/volume/local
 */
import { mountRestrictionsOf, normalizeHostPath } from "#api/index.ts";
import { isWithin, KeyedLock } from "#lib/base/index.ts";
import type { VolumePathGuard } from "./identity/path-guard.ts";
import { createPodMounts, type PodMountsOptions } from "./pod-mounts.ts";
import type { ReadyVolume, VolumePlugin, VolumeRequest } from "./volume-plugin.ts";

export function createHostPathPlugin(of: PodMountsOptions, paths: VolumePathGuard): VolumePlugin {
  const { host } = of;
  const mounts = createPodMounts(of, "local-volume");
  /** One lock per device. Two pods may start concurrently, and the device must be formatted only once. */
  const locks = new KeyedLock();

  async function setUp(given: string, request: VolumeRequest): Promise<ReadyVolume> {
    const { persistent, readOnly } = request;
    const { hostPath, volumeMode, mountOptions = [] } = persistent!.spec;
    const isBlock = volumeMode === "Block";
    await paths.admit(request.pod, normalizeHostPath(given));
    const { path, isResolved } = await paths.resolve(given);
    const isDevice = isBlock || (!hostPath && (await host.storage.isBlockDevice(path)));
    // mkfs and the runtimes open a device by its path.
    if (isDevice && isResolved && !isWithin(path, "/dev"))
      throw new Error(`${path} is in a directory that others can change; specify a device in /dev`);
    if (isDevice && !isBlock) return mountDevice(path, request);
    await host.prepareHostPath(path, isBlock ? "BlockDevice" : (hostPath?.type ?? "Directory"), isResolved);
    const usage = async () => (isBlock ? undefined : host.fileSystem(path));
    // As upstream, `fsGroup` does not apply to a hostPath.
    if (hostPath) return { path, isResolved, readOnly, appliesFsGroup: false, usage };
    const restrictions = mountRestrictionsOf(mountOptions);
    if (!isBlock && restrictions.length > 0) await checkHostMount(path, restrictions);
    // Expansion is a no-op, because the administrator has already enlarged the storage.
    return {
      path,
      isResolved,
      readOnly: readOnly || restrictions.includes("ro"),
      appliesFsGroup: !isBlock,
      usage,
      expand: async () => undefined,
    };
  }

  /** Containers inherit the options of the host's mount. The runtimes can add only `ro`. */
  async function checkHostMount(path: string, restrictions: readonly string[]): Promise<void> {
    const present = ["ro", ...(await host.storage.mountOptionsOf(path))];
    const missing = restrictions.filter((each) => !present.includes(each)).join();
    if (missing === "") return;
    throw new Error(`${path} is not mounted with ${missing}; mount it that way on the host, or change mountOptions`);
  }

  /**
   * A device's mounts must be all writable or all read-only, so a pod's `readOnly` applies only to its containers'
   * mounts.
   */
  async function mountDevice(device: string, request: VolumeRequest): Promise<ReadyVolume> {
    const { local, mountOptions: options = [] } = request.persistent!.spec;
    const { readOnly, signal } = request;
    const disk = { device, fsType: local!.fsType || undefined, options, mayFormat: !readOnly };
    const path = await mounts.make(request);
    await locks.run(device, () => host.storage.mountDisk(disk, path, signal));
    const expand = () => host.storage.growDisk(device, path);
    return { path, readOnly, appliesFsGroup: true, usage: () => host.fileSystem(path), expand };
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
