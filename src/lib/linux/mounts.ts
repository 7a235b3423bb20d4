import { readFileSync, realpathSync } from "node:fs";
import { readFile, readlink, realpath } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path/posix";
import { isWithin } from "#lib/base/index.ts";
import { type MountEntry, parseMountInfo } from "./mount-info.ts";
import { MS } from "./numbers.ts";
import { mount, unmount } from "./calls.ts";

export async function mountPoints(): Promise<readonly string[]> {
  return (await mounts()).map(({ point }) => point);
}

/** Calls on these file systems wait for a server or process, and hang forever if it is gone. */
const remoteTypes = /^(nfs4?|cifs|smb3|ceph|9p|virtiofs|lustre|afs|autofs|fuse.*)$/;
/** The kernel's limit, see path_resolution(7). */
const symlinksMax = 40;

export interface PathLocation {
  /** The path with its symlinks resolved. */
  readonly path: string;
  /** The mount that holds the path, or would hold it if it were created. Undefined for the root of a chroot. */
  readonly mount: MountEntry | undefined;
  /** Whether the path leads through a network or FUSE file system other than the root file system. */
  readonly isRemote: boolean;
}

/**
 * Finds the mount of each absolute path. A path need not exist.
 *
 * @param mayBlock whether to read symlinks on remote file systems too. By default, those are never accessed.
 */
export async function locatePaths(
  paths: readonly string[],
  { mayBlock = false } = {},
): Promise<readonly PathLocation[]> {
  const byPoint = Map.groupBy(await mounts(), ({ point }) => point);
  /** Follows parent IDs, because the table also lists the mounts that later mounts have hidden. */
  const topmost = (point: string, below: MountEntry | undefined): MountEntry | undefined => {
    const above = byPoint.get(point)?.find((each) => each !== below && (!below || each.parentId === below.id));
    return above ? topmost(point, above) : below;
  };
  const root: PathLocation = { path: "/", mount: topmost("/", undefined), isRemote: false };

  async function locate(start: string): Promise<PathLocation> {
    const names = start.split("/");
    const trail: PathLocation[] = [];
    for (let links = 0; names.length > 0;) {
      const name = names.shift()!;
      if (name === "..") trail.pop();
      if (["", ".", ".."].includes(name)) continue;
      const parent = trail.at(-1) ?? root;
      const path = join(parent.path, name);
      const holder = topmost(path, parent.mount);
      const isRemote = parent.isRemote || (holder !== parent.mount && remoteTypes.test(holder!.type));
      const mayRead = (mayBlock || !isRemote) && links < symlinksMax;
      const target = mayRead ? await readlink(path).catch(() => undefined) : undefined;
      if (target === undefined) {
        trail.push({ path, mount: holder, isRemote });
        continue;
      }
      links++;
      names.unshift(...target.split("/"));
      if (target.startsWith("/")) trail.length = 0;
    }
    return trail.at(-1) ?? root;
  }
  return Promise.all(paths.map(locate));
}

/** Filters the absolute `paths` to those that lead through a remote file system. */
export async function pathsOnRemoteFileSystems(paths: readonly string[]): Promise<readonly string[]> {
  if (!(await mounts()).some(({ type }) => remoteTypes.test(type))) return [];
  const locations = await locatePaths(paths);
  return paths.filter((_, index) => locations[index]!.isRemote);
}

const mountTable = "/proc/self/mountinfo";
const mounts = async () => parseMountInfo(await readFile(mountTable, "utf8"));

/**
 * Returns the mount points at and under `path`. Links in its parents are resolved, but `path` itself is not accessed,
 * because its file system may hang.
 */
export async function mountPointsBelow(path: string): Promise<readonly string[]> {
  const real = await resolveParents(path);
  return (await mountPoints()).filter((each) => isWithin(each, real));
}

export function mountPointsBelowSync(path: string): readonly string[] {
  const real = resolveParentsSync(path);
  const points = parseMountInfo(readFileSync(mountTable, "utf8")).map(({ point }) => point);
  return points.filter((each) => isWithin(each, real));
}

/** Returns `path` as the mount table spells it: absolute, and without symbolic links in its parents. */
export async function resolveParents(path: string): Promise<string> {
  return join(await realpath(dirname(path)).catch(() => resolve(dirname(path))), basename(path));
}

export function resolveParentsSync(path: string): string {
  try {
    return join(realpathSync(dirname(path)), basename(path));
  } catch {
    // Nothing can be mounted under a missing parent.
    return resolve(path);
  }
}

/** Unmounts `path` and everything below it. */
export async function unmountTree(path: string): Promise<void> {
  // Unmount inner mounts first.
  for (const point of (await mountPointsBelow(path)).toSorted((left, right) => right.length - left.length))
    unmount(point);
}

/** Makes the mount that holds `path` shared, as systemd does with all mounts. */
export async function makeMountShared(path: string): Promise<void> {
  const holder = (await locatePaths([path]))[0]!.mount;
  if (holder && !holder.isShared) mount({ source: "none", target: holder.point, flags: MS.SHARED });
}

/**
 * Bind-mounts `source` at `target` with private propagation, so that later mounts under one do not appear under the
 * other.
 */
export function bindMountPrivate(source: string, target: string): void {
  mount({ source, target, flags: MS.BIND });
  mount({ source: "none", target, flags: MS.PRIVATE });
}

/** Returns the `MountEntry.id` of an open file, without accessing its file system. */
export const mountIdOf = (fd: number): number =>
  Number(/^mnt_id:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, "utf8"))?.[1]);
