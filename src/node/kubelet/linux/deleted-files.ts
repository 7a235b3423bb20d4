/** Finds the deleted files that a pod keeps open or mapped. They use disk space, but no directory walk finds them. */
import { closeSync, fstatSync, openSync, readdirSync, readFileSync, readlinkSync, statfsSync, statSync } from "node:fs";
import { type MountEntry, O, parseMountInfo } from "#lib/linux/index.ts";
import { mountIdOf, trySystemCall } from "#lib/linux/io.ts";
import type { DeletedFile } from "../host.ts";
import { threadsOfPod } from "./storage/freezer.ts";

const KCMP_VM = 1;
const KCMP_FILES = 2;
const OVERLAYFS_SUPER_MAGIC = 0x794c7630;
const deletedSuffix = " (deleted)";
const sliceMs = 4;

/** Implements `KubeletHost.deletedFileUsage`. */
export async function findDeletedFiles(
  kubeletDir: string,
  podUid: string,
  { pauseMs }: { readonly pauseMs: number },
): Promise<readonly DeletedFile[]> {
  const files = new Map<string, DeletedFile>();
  let pauseAtMs = performance.now() + sliceMs;
  for (const [cgroup, threads] of threadsOfPod(podUid)) {
    // Every runtime names a container's cgroup, and the directories of its image's volumes, after the container's ID.
    const containerId = /[0-9a-f]{64}/.exec(cgroup)?.[0];
    for (const [index, thread] of threads.entries()) {
      let mounts: readonly MountEntry[] | undefined;
      const measure = (link: string): void => {
        if (!mayBeDeleted(link)) return;
        using stack = new DisposableStack();
        const fd = stack.adopt(openSync(link, O.PATH), closeSync);
        mounts ??= parseMountInfo(readFileSync(`/proc/${thread}/mountinfo`, "utf8"));
        const mountId = mountIdOf(fd);
        const mount = mounts.find(({ id }) => id === mountId);
        const isEphemeral = mount
          ? mount.point === "/" || mount.root.includes(`/${podUid}/volumes/`) || mount.root.includes(`/${containerId}/`)
          : isOnNodeDisk(fd, kubeletDir);
        if (!isEphemeral) return;
        const info = fstatSync(fd);
        if (info.nlink > 0) return;
        files.set(`${info.dev}:${info.ino}`, { containerId, mountRoot: mount?.root, bytes: info.blocks * 512 });
      };
      for (const link of linksOf(thread, threads[index - 1])) {
        unlessGone(() => measure(link));
        if (performance.now() < pauseAtMs) continue;
        await Bun.sleep(pauseMs);
        pauseAtMs = performance.now() + sliceMs;
      }
    }
  }
  return [...files.values()];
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
  statfsSync(`/proc/self/fd/${fd}`).type === OVERLAYFS_SUPER_MAGIC || fstatSync(fd).dev === statSync(kubeletDir).dev;

/** A process can exit or close a file at any time. One unreadable entry must not hide the others. */
function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
