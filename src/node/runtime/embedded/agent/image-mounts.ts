/** What a container mounts of images: its root file system, and image volumes. */
import { join } from "node:path";
import { LayeredRoot } from "../../images/layered-root.ts";
import type { FoundImage } from "../../images/service.ts";
import { type ImageMount, RuntimeError } from "../../types.ts";
import { layersPath, type Paths, type ResolvedImageMount, type RootChanges } from "../records.ts";

/**
 * The topmost layer comes first. An overlay cannot have a layer twice, and the upper copy hides all of the lower one.
 */
export const layersOf = (image: FoundImage): readonly string[] => [...new Set(image.layers.map(String).toReversed())];

const layeredRootOf = (paths: Paths, layers: readonly string[]) =>
  new LayeredRoot(layers.map((layer) => join(layersPath(paths), layer)));

export function rootChangesOf(paths: Paths, image: FoundImage): RootChanges {
  const root = layeredRootOf(paths, layersOf(image));
  const volumes = (image.process.volumes ?? []).slice(0, volumesMax).map((path) => root.resolve(path));
  return { directories: image.directories ?? [], volumes: volumes.filter((path) => path !== "/").sort() };
}

const volumesMax = 100;

/** `layers` begins with the topmost one. Layers never change, so the path needs no second check when it is mounted. */
export function resolveImageMount(paths: Paths, mount: ImageMount, layers: readonly string[]): ResolvedImageMount {
  const root = layeredRootOf(paths, layers);
  const path = root.resolve(mount.subPath);
  const stats = root.find(path)?.stats;
  if (path !== "/" && (stats === undefined || stats.isSymbolicLink())) {
    const message = `ImageVolumeMountFailed: subPath "${mount.subPath}" does not exist in image "${mount.image}"`;
    throw new RuntimeError("CreateFailed", message);
  }
  return { layers, path, isDirectory: stats?.isDirectory() ?? true, containerPath: mount.containerPath };
}
