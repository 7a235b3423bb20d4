/** Finds mounts of network and FUSE file systems that no longer work. */
import { stat, statfs } from "node:fs/promises";
import { errorMessage } from "#lib/base/index.ts";
import type { BrokenMount } from "../../storage/storage-host.ts";

/**
 * Blocks while a file system does not answer. Both calls are needed: the kernel can answer `stat` from its cache, and
 * `statfs` still succeeds on a CephFS client that the server has evicted.
 */
export async function findBrokenMounts(paths: readonly string[]): Promise<readonly BrokenMount[]> {
  const broken: BrokenMount[] = [];
  for (const path of paths) {
    try {
      await statfs(path);
      await stat(path);
    } catch (error) {
      // After the comma, the message names the call and the path.
      broken.push({ path, message: errorMessage(error).split(",")[0] });
    }
  }
  return broken;
}
