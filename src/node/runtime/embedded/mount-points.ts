import { kernelMountPoints } from "./kernel-mounts.ts";

/**
 * Says where mounts are attached, by the path that the container configuration names. An image may have symbolic links
 * on the way, also to what it lacks, such as `/etc/resolv.conf` with systemd-resolved. `resolve` follows the links of
 * the image; below another mount there are none of its.
 */
export function mountPoints(paths: readonly string[], resolve: (path: string) => string): ReadonlyMap<string, string> {
  const points = new Map<string, string>(kernelMountPoints.map((path) => [path, path]));
  for (const path of paths.toSorted((left, right) => left.length - right.length)) {
    const parent = [...points.keys()].findLast((each) => path.startsWith(`${each}/`));
    points.set(path, parent === undefined ? resolve(path) : points.get(parent)! + path.slice(parent.length));
  }
  return points;
}
