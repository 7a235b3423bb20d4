/** restic names each cached file by its SHA-256, but version 0.14 reports a damaged one as damage in the repository. */
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { glob, rm } from "node:fs/promises";
import { basename, join } from "node:path";

/** Returns whether any file was damaged. Other restic processes may use the cache meanwhile. */
export async function removeDamagedCacheFiles(directory: string): Promise<boolean> {
  let hasRemoved = false;
  for await (const name of glob("*/{data,index,snapshots}/*/*", { cwd: directory })) {
    const path = join(directory, name);
    if (!/^[0-9a-f]{64}$/.test(basename(name)) || (await matchesItsName(path).catch(() => false))) continue;
    await rm(path, { force: true });
    hasRemoved = true;
  }
  return hasRemoved;
}

/** Verifies a pack, an index or a snapshot. */
export async function matchesItsName(path: string): Promise<boolean> {
  const hash = createHash("sha256");
  for await (const chunk of createReadStream(path)) hash.update(chunk);
  return hash.digest("hex") === basename(path);
}
