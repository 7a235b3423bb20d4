/** restic names each cached file by its SHA-256, but version 0.14 reports a damaged one as damage in the repository. */
import { glob, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { sha256OfFile } from "#lib/scrub/io.ts";

/** Other restic processes may use the cache meanwhile, and another caller may have removed the files already. */
export async function removeDamagedCacheFiles(directory: string): Promise<void> {
  for await (const name of glob("*/{data,index,snapshots}/*/*", { cwd: directory })) {
    const path = join(directory, name);
    const isComplete = /^[0-9a-f]{64}$/.test(basename(name));
    if (isComplete && !(await matchesItsName(path).catch(() => false))) await rm(path, { force: true });
  }
}

/** Verifies a pack, an index or a snapshot. */
export const matchesItsName = async (path: string): Promise<boolean> => (await sha256OfFile(path)) === basename(path);
