/** Finds unreadable data in the pool. A scrub only counts it, and the kernel's log drops the names of most files. */
import { closeSync, existsSync, lstatSync, openSync, readdirSync, readSync } from "node:fs";
import { join } from "node:path/posix";
import { trySystemCall } from "#lib/linux/io.ts";
import { localDirectories, siblingPath } from "../../storage/local-directories.ts";
import type { DamagedFile, DamageQuery, PoolPaths } from "../../storage/storage-host.ts";
import { destroySubvolume, devicesOf, isSubvolume, scrubRange, snapshot } from "./btrfs.ts";
import { dataRanges } from "./tree/content.ts";

/** The kernel finishes a step even if this process is killed. */
const scrubStepBytes = 4 * 2 ** 30;
/** Most disks have no scheduler that knows priorities, so a background scrub also rests this much longer than it works. */
const restFactor = 4;
const IOPRIO_WHO_PROCESS = 1;
const idlePriority = 3 << 13;
/** More than the kernel reads, and fails, at once. */
const readBytes = 4 * 2 ** 20;
const damagedFilesMax = 20;

export async function scrubPool({ root }: PoolPaths, pace: "background" | "urgent"): Promise<boolean> {
  const isPaced = pace === "background";
  if (isPaced) trySystemCall("ioprio_set", IOPRIO_WHO_PROCESS, 0, idlePriority);
  let isIntact = true;
  for (const { id, sizeBytes } of devicesOf(root)) {
    for (let start = 0; start < sizeBytes; start += scrubStepBytes) {
      const startMs = performance.now();
      if (!scrubRange(root, id, start, start + scrubStepBytes)) isIntact = false;
      if (isPaced && start + scrubStepBytes < sizeBytes) await Bun.sleep(restFactor * (performance.now() - startMs));
    }
  }
  return isIntact;
}

/**
 * Reads a snapshot of the subvolume. Nothing of a new snapshot is in the page cache, no pod can plant a symlink in it,
 * and it outlives a copy that the next cycle replaces.
 */
export function findDamage({ root }: PoolPaths, { subvolume, suspects }: DamageQuery): DamagedFile[] | undefined {
  const view = siblingPath(join(root, localDirectories.localSnapshots, "scrub"), "partial");
  if (existsSync(view)) destroySubvolume(view);
  try {
    if (!isSubvolume(subvolume) || !snapshot(subvolume, view)) return [];
  } catch (error) {
    if (existsSync(subvolume)) throw error;
    return undefined;
  }
  try {
    const reader = new DamageReader(view);
    return suspects?.filter((each) => reader.isStillDamaged(each)) ?? reader.walk("").take(damagedFilesMax).toArray();
  } finally {
    destroySubvolume(view);
  }
}

class DamageReader {
  readonly #root: Buffer;
  readonly #buffer = Buffer.allocUnsafe(readBytes);

  constructor(root: string) {
    this.#root = Buffer.from(`${root}/`);
  }

  *walk(path: string): Generator<DamagedFile> {
    const { offset, names = [] } = this.#read(path, 0, Infinity);
    if (offset !== undefined) yield { path, offset };
    for (const name of names) yield* this.walk(join(path, name));
  }

  isStillDamaged({ path, offset }: DamagedFile): boolean {
    const parents = path.split("/").map((_, count, names) => names.slice(0, count).join("/"));
    const isDirectory = (each: string) => lstatSync(this.#pathOf(each), { throwIfNoEntry: false })?.isDirectory();
    return parents.every(isDirectory) && this.#read(path, offset, offset + readBytes).offset !== undefined;
  }

  /** Returns where reading fails, or the entries of a directory. */
  #read(path: string, from: number, to: number): { readonly offset?: number; readonly names?: readonly string[] } {
    let offset = from;
    try {
      const stats = lstatSync(this.#pathOf(path));
      if (stats.isDirectory()) return { names: readdirSync(this.#pathOf(path), "latin1") };
      if (!stats.isFile()) return {};
      using stack = new DisposableStack();
      const fd = stack.adopt(openSync(this.#pathOf(path), "r"), closeSync);
      for (const { start, end } of dataRanges(fd, { start: from, end: Math.min(to, stats.size) }))
        for (offset = start; offset < end;)
          offset += readSync(fd, this.#buffer, 0, Math.min(readBytes, end - offset), offset) || Infinity;
      return {};
    } catch (error) {
      const { code = "" } = error as NodeJS.ErrnoException;
      if (["EIO", "EUCLEAN"].includes(code)) return { offset };
      if (["ENOENT", "ENAMETOOLONG"].includes(code)) return {};
      throw error;
    }
  }

  #pathOf(path: string): Buffer {
    return Buffer.concat([this.#root, Buffer.from(path, "latin1")]);
  }
}
