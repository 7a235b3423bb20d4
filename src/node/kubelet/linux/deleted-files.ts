/** Finds the deleted files that a pod has open, mapped or mounted. They use disk space, but are in no directory. */
import { randomInt } from "node:crypto";
import { closeSync, fstatSync, openSync, readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { type MountEntry, O, parseMountInfo } from "#lib/linux/index.ts";
import { fileSystemTypeOf, mountIdOf, trySystemCall } from "#lib/linux/io.ts";
import type { DeletedFile, DeletedFileQuery } from "../host.ts";
import { volumePathOf } from "../layout/volume-paths.ts";
import { threadsOfPod } from "./storage/freezer.ts";

const KCMP_VM = 1;
const KCMP_FILES = 2;
const deletedSuffix = " (deleted)";
const sliceMs = 4;
/** A search then returns what it has found. Many descriptors are no offense: a busy server has them too. */
const searchMsMax = 5_000;

/** Implements `KubeletHost.deletedFileUsage`. */
export async function findDeletedFiles(
  kubeletDir: string,
  podUid: string,
  query: DeletedFileQuery,
): Promise<readonly DeletedFile[]> {
  const files = new Map<string, DeletedFile>();
  let pauseAtMs = performance.now() + sliceMs;
  const endAtMs = performance.now() + searchMsMax;
  for (const _ of search(kubeletDir, podUid, query, files)) {
    if (performance.now() < pauseAtMs) continue;
    if (performance.now() >= endAtMs) break;
    await Bun.sleep(query.pauseMs);
    pauseAtMs = performance.now() + sliceMs;
  }
  return [...files.values()];
}

/** Adds to `files`, keyed by device and inode. Yields after each step. */
function* search(
  kubeletDir: string,
  podUid: string,
  { includesVolumes, localDirectory }: DeletedFileQuery,
  files: Map<string, DeletedFile>,
): Generator<void> {
  const emptyDirs = `/${podUid}/${volumePathOf({ name: "", emptyDir: {} })}`;
  for (const [cgroup, all] of rotated([...threadsOfPod(podUid)])) {
    // Every runtime names a container's cgroup, and the directories of its image's volumes, after the container's ID.
    const containerId = /[0-9a-f]{64}/.exec(cgroup)?.[0];
    const isSelected = (fd: number, mount: MountEntry | undefined): boolean => {
      if (localDirectory !== undefined) return mount?.root.split("/").includes(localDirectory) ?? false;
      const isEphemeral = mount
        ? mount.point === "/" || mount.root.includes(`/${podUid}/volumes/`) || mount.root.includes(`/${containerId}/`)
        : isOnNodeDisk(fd, kubeletDir);
      return isEphemeral || (includesVolumes === true && isOnNodeDisk(fd, kubeletDir));
    };
    const threads = rotated(all);
    for (const [index, thread] of threads.entries()) {
      let mounts: readonly MountEntry[] | undefined;
      const readMounts = () => (mounts ??= parseMountInfo(readFileSync(`/proc/${thread}/mountinfo`, "utf8")));
      const measure = (path: string): void => {
        using stack = new DisposableStack();
        const fd = stack.adopt(openSync(path, O.PATH), closeSync);
        const mountId = mountIdOf(fd);
        const mount = readMounts().find(({ id }) => id === mountId);
        if (!isSelected(fd, mount)) return;
        const info = fstatSync(fd);
        if (info.nlink > 0) return;
        files.set(`${info.dev}:${info.ino}`, { containerId, mountRoot: mount?.root, bytes: info.blocks * 512 });
      };
      // A subPath mount holds its file without a descriptor. The threads of a container share their mounts.
      for (const { root, point } of thread === all[0] || index === 0 ? (unlessGone(readMounts) ?? []) : []) {
        if (root.includes(emptyDirs) && root.endsWith("//deleted"))
          unlessGone(() => measure(`/proc/${thread}/root${point}`));
      }
      for (const link of rotated(linksOf(thread, threads[index - 1]))) {
        if (mayBeDeleted(link)) unlessGone(() => measure(link));
        yield;
      }
      yield;
    }
  }
}

/** Starts at a random item, so that searches that run out of time do not all miss the same files. */
function rotated<T>(items: readonly T[]): readonly T[] {
  const start = randomInt(items.length || 1);
  return [...items.slice(start), ...items.slice(0, start)];
}

/** Lists a thread's descriptors and deleted mappings, unless it shares them with the previous thread. */
function linksOf(thread: number, previous: number | undefined): readonly string[] {
  const read = (table: number, list: () => string[]) =>
    previous !== undefined && trySystemCall("kcmp", thread, previous, table, 0, 0) === 0
      ? []
      : (unlessGone(list) ?? []);
  const mappings = read(KCMP_VM, () => readFileSync(`/proc/${thread}/maps`, "latin1").split("\n"))
    .filter((line) => line.endsWith(deletedSuffix))
    .map((line) => line.replace(/^0*(\w+)-0*(\w+).*/s, "map_files/$1-$2"));
  const descriptors = read(KCMP_FILES, () => readdirSync(`/proc/${thread}/fd`)).map((name) => `fd/${name}`);
  return [...descriptors, ...mappings].map((name) => `/proc/${thread}/${name}`);
}

/** The link is unreadable if the file's path is too long. */
const mayBeDeleted = (link: string): boolean => unlessGone(() => readlinkSync(link).endsWith(deletedSuffix)) ?? true;

/** Classifies a file whose mount the process does not see: shared memory, or a file outside of its chroot. */
const isOnNodeDisk = (fd: number, kubeletDir: string): boolean =>
  fileSystemTypeOf(`/proc/self/fd/${fd}`) === "overlay" || fstatSync(fd).dev === statSync(kubeletDir).dev;

/** A process can exit or close a file at any time. One unreadable entry must not hide the others. */
function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
