/** Measures what a backup would read. */
import type { KubeletExtensionContext } from "#node/kubelet/public.ts";
import type { VolumeToBackUp } from "../api/backups.ts";

type Kubelet = Pick<KubeletExtensionContext, "world" | "host" | "paths" | "localVolumes">;

/** Returns the bytes on disk of each local volume or host path, or 0 if it cannot be measured. */
export async function measureVolumes(
  { world, host, paths, localVolumes }: Kubelet,
  volumes: readonly VolumeToBackUp[],
  signal: AbortSignal,
): Promise<number[]> {
  async function measure({ directory, hostPath }: VolumeToBackUp): Promise<number> {
    if (hostPath) await paths.check(hostPath.path);
    const path = hostPath?.path ?? localVolumes.pathOf("localVolumes", directory);
    const fileSystem = await host.storage.fileSystemOf(path);
    return (await host.storage.measureTree(fileSystem?.realPath ?? path, signal)).bytes;
  }
  const sizes: number[] = [];
  for (const volume of volumes) {
    signal.throwIfAborted();
    const size = await measure(volume).catch((error: unknown) => {
      world.log.debug("failed to measure a volume", { directory: volume.directory, error });
      return 0;
    });
    sizes.push(size);
  }
  return sizes;
}
