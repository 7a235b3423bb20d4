/** Finds the layers and the path of an image that a container mounts. Edge file. */
import { join } from "node:path";
import { LayeredRoot } from "../../../images/edge/layered-root.ts";
import { type ImageMount, RuntimeError } from "../../../types.ts";
import { layersPath, type Paths, type ResolvedImageMount } from "../../records.ts";

/** `layers`: topmost first. Layers never change, so the path needs no second check when it is mounted. */
export function resolveImageMount(paths: Paths, mount: ImageMount, layers: readonly string[]): ResolvedImageMount {
  const root = new LayeredRoot(layers.map((layer) => join(layersPath(paths), layer)));
  const path = root.resolve(mount.subPath);
  const stats = root.find(path)?.stats;
  if (path !== "/" && (stats === undefined || stats.isSymbolicLink())) {
    const message = `ImageVolumeMountFailed: subPath "${mount.subPath}" does not exist in image "${mount.image}"`;
    throw new RuntimeError("CreateFailed", message);
  }
  return { layers, path, isDirectory: stats?.isDirectory() ?? true, containerPath: mount.containerPath };
}
