/** Mounts that come from images: the root file system, the image's `VOLUME` paths, and image volumes. */
import { join } from "node:path";
import { LayeredRootfs } from "../../images/layered-rootfs.ts";
import type { ResolvedImage } from "../../images/service.ts";
import { type ImageMount, type Mount, RuntimeError } from "../../types.ts";
import { kernelMountPoints } from "../kernel-mounts.ts";
import { type DirectoryAttributes, layersPath, type RuntimePaths, type ResolvedImageMount } from "../records.ts";

/**
 * Returns the layers, topmost first, without duplicates. An overlay cannot contain a layer twice, and the upper copy
 * would hide the lower copy anyway.
 */
export const layersOf = (image: ResolvedImage): readonly string[] => [
  ...new Set(image.layers.map(String).toReversed()),
];

const layeredRootOf = (paths: RuntimePaths, layers: readonly string[], upper?: string) =>
  new LayeredRootfs([...(upper ? [upper] : []), ...layers.map((layer) => join(layersPath(paths), layer))]);

/** Returns the image's directories whose attributes must be restored, except those that `upper` has changed or hidden. */
export function directoriesToRestore(
  paths: RuntimePaths,
  image: ResolvedImage,
  upper: string | undefined,
): readonly DirectoryAttributes[] {
  const { directories = [] } = image;
  if (upper === undefined) return directories;
  const root = layeredRootOf(paths, layersOf(image), upper);
  return directories.filter(({ path }) => root.find(path)?.path.startsWith(`${upper}/`) === false);
}

/**
 * Throws `CreateFailed` if the image, or the kept layer `upper`, has a symlink or a file where the runtime mounts /proc,
 * /sys or /dev.
 */
export function checkKernelMountPoints(paths: RuntimePaths, image: ResolvedImage, upper?: string): void {
  const root = layeredRootOf(paths, layersOf(image), upper);
  const path = kernelMountPoints.find((each) => root.find(each)?.stats.isDirectory() === false);
  if (path === undefined) return;
  const message = `${path} in the image must be a directory, not a symlink or a file. Rebuild the image without it`;
  throw new RuntimeError("CreateFailed", message);
}

/**
 * Returns a mount for each `VOLUME` of the image, backed by a subdirectory of `directory`. Software such as dockerd
 * requires these paths not to be on an overlay. Paths at or below a pod mount or a kernel mount are skipped.
 */
export function volumeMountsOf(
  paths: RuntimePaths,
  image: ResolvedImage,
  { mounted, directory }: { mounted: readonly string[]; directory: string },
): readonly Mount[] {
  const root = layeredRootOf(paths, layersOf(image));
  const taken = [...kernelMountPoints, ...mounted.map((path) => root.resolve(path))];
  const volumes = new Set((image.process.volumes ?? []).slice(0, volumesMax).map((path) => root.resolve(path)));
  return [...volumes]
    .filter((path) => path !== "/" && !taken.some((each) => `${path}/`.startsWith(`${each}/`)))
    .filter((path) => root.find(path)?.stats.isDirectory() !== false)
    .map((containerPath, at) => ({
      hostPath: join(directory, String(at)),
      containerPath,
      readOnly: false,
      isInDataDirectory: true,
      propagation: "private",
    }));
}

const volumesMax = 100;

/**
 * Resolves the path of an image volume in `layers`, topmost first. Layers are immutable, so the path does not need to
 * be checked again at mount time.
 */
export function resolveImageMount(
  paths: RuntimePaths,
  mount: ImageMount,
  layers: readonly string[],
): ResolvedImageMount {
  const root = layeredRootOf(paths, layers);
  const path = root.resolve(mount.subPath);
  const stats = root.find(path)?.stats;
  if (path !== "/" && (stats === undefined || stats.isSymbolicLink())) {
    const message = `ImageVolumeMountFailed: subPath "${mount.subPath}" does not exist in image "${mount.image}"`;
    throw new RuntimeError("CreateFailed", message);
  }
  return { layers, path, isDirectory: stats?.isDirectory() ?? true, containerPath: mount.containerPath };
}
