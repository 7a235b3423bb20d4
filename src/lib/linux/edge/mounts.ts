import { readFile } from "node:fs/promises";
import { unmount } from "./calls.ts";

/** All mount points of this process. */
export async function mountPoints(): Promise<readonly string[]> {
  return (await mounts()).map(({ point }) => point);
}

/** File systems whose calls wait for a server or a process, and do so for ever when that is gone. */
const remoteTypes = /^(nfs4?|cifs|smb3|ceph|9p|virtiofs|lustre|afs|fuse.*)$/;

/** Those of the absolute `paths` that lie on a remote file system. Symbolic links are not followed. */
export async function pathsOnRemoteFileSystems(paths: readonly string[]): Promise<readonly string[]> {
  const remote = (await mounts()).filter(({ type }) => remoteTypes.test(type));
  return paths.filter((path) => remote.some(({ point }) => `${path}/`.startsWith(`${point}/`)));
}

/** mountinfo escapes spaces and some other characters of paths as octal numbers. */
async function mounts(): Promise<readonly { readonly point: string; readonly type: string }[]> {
  const table = await readFile("/proc/self/mountinfo", "utf8");
  const unescape = (text: string) =>
    text.replace(/\\([0-7]{3})/g, (_, digits: string) => String.fromCharCode(parseInt(digits, 8)));
  return [...table.matchAll(/^(?:\S+ ){4}(\S+) .*? - (\S+)/gm)].map(([, point = "", type = ""]) => ({
    point: unescape(point),
    type,
  }));
}

/** Unmounts `path` and everything below it. */
export async function unmountTree(path: string): Promise<void> {
  const points = (await mountPoints()).filter((each) => each === path || each.startsWith(`${path}/`));
  // Inner mounts first.
  for (const point of points.toSorted((left, right) => right.length - left.length)) unmount(point);
}
