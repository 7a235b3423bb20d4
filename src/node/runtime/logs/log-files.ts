/** The files of a container's log: `0.log` and its rotations `0.log.1`, `0.log.2`, …, from newest to oldest. */
import { existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { type DiskSpace, measureDiskUsage } from "#lib/linux/io.ts";

export function logFilesOf(path: string): readonly string[] {
  const directory = dirname(path);
  const names = existsSync(directory) ? readdirSync(directory) : [];
  const isOwn = (name: string) => name === basename(path) || name.startsWith(`${basename(path)}.`);
  return names.filter(isOwn).map((name) => join(directory, name));
}

export async function measureLogUsage(
  files: readonly string[],
  options: { readonly pauseMs: number },
): Promise<DiskSpace> {
  const total = { bytes: 0, inodes: 0 };
  for (const file of files) {
    const { bytes, inodes } = await measureDiskUsage(file, options);
    total.bytes += bytes;
    total.inodes += inodes;
  }
  return total;
}

/** Rotates the files to free `path`, leaving at most `filesMax` including the new one. */
export function rotateLogFiles(path: string, filesMax: number): void {
  const pathOf = (index: number): string => (index === 0 ? path : `${path}.${index}`);
  if (filesMax < 2) return rmSync(path, { force: true });
  for (let index = filesMax - 2; index >= 0; index--) {
    if (existsSync(pathOf(index))) renameSync(pathOf(index), pathOf(index + 1));
  }
}
