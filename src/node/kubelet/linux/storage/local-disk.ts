/**
 * Local volumes and snapshots on disk. Each is built under another name and then renamed, so a directory that exists is
 * complete. On btrfs it is a subvolume, elsewhere a directory with a project quota.
 */
import { chmodSync, closeSync, existsSync, fsyncSync, mkdirSync, openSync, renameSync, rmSync } from "node:fs";
import { basename, dirname } from "node:path/posix";
import { syncFileSystem } from "#lib/linux/io.ts";
import type { LocalCopyPaths, LocalState } from "../../storage/storage-host.ts";
import * as btrfs from "./btrfs.ts";
import { copyTree } from "./copy-tree.ts";
import * as projects from "./project-quotas.ts";

/** No handle begins with a dot. */
const partialOf = (path: string) => `${dirname(path)}/.${basename(path)}.partial`;

export function prepareLocal(path: string, sizeBytes: number): LocalState {
  const isNew = !existsSync(path);
  if (isNew) {
    build(path, (partial) => {
      makeEmpty(partial, sizeBytes);
      // Containers may run as any user. Other users of the machine cannot enter the parent directory.
      chmodSync(partial, 0o777);
    });
  }
  const unlimited = limit(path, sizeBytes);
  return { isNew, ...(unlimited === undefined ? {} : { unlimited }) };
}

export function copyLocal({ from, to, sizeBytes }: LocalCopyPaths): void {
  if (existsSync(to)) return;
  // A volume that no pod has mounted yet is empty.
  if (basename(dirname(from)) === "volumes" && !existsSync(from)) return void prepareLocal(to, sizeBytes);
  build(to, (partial) => {
    if (btrfs.isSubvolume(from)) return btrfs.snapshot(from, partial);
    makeEmpty(partial, sizeBytes);
    copyTree(from, partial);
    const directory = openSync(partial, "r");
    syncFileSystem(directory);
    closeSync(directory);
  });
  limit(to, sizeBytes);
}

export function removeLocal(path: string): void {
  for (const each of [path, partialOf(path)]) remove(each);
}

function build(path: string, fill: (partial: string) => void): void {
  const partial = partialOf(path);
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  remove(partial);
  try {
    fill(partial);
  } catch (error) {
    remove(partial);
    throw error;
  }
  renameSync(partial, path);
  const parent = openSync(dirname(path), "r");
  fsyncSync(parent);
  closeSync(parent);
}

function makeEmpty(path: string, sizeBytes: number): void {
  if (btrfs.isBtrfs(dirname(path))) return btrfs.createSubvolume(path);
  mkdirSync(path, { mode: 0o700 });
  if (sizeBytes > 0) projects.assignProject(path);
}

/** Returns why the limit is not enforced, if it is not. */
function limit(path: string, sizeBytes: number): string | undefined {
  if (sizeBytes === 0) return undefined;
  return btrfs.isSubvolume(path) ? btrfs.limitSubvolume(path, sizeBytes) : projects.limitProject(path, sizeBytes);
}

function remove(path: string): void {
  if (!existsSync(path)) return;
  if (!btrfs.isSubvolume(path)) projects.limitProject(path, 0);
  else if (btrfs.destroySubvolume(path)) return;
  rmSync(path, { recursive: true, force: true });
}
