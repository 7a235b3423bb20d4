/** Verifies the cluster snapshots in a local directory. Each ends with the SHA-256 of its other bytes. */
import { createHash } from "node:crypto";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { filterSnapshotFiles, openSnapshotLocation } from "#store/cluster-snapshot/index.ts";

const digestBytes = 32;
const stepBytes = 2 ** 20;

/** Yields a verdict for each snapshot, newest first. Awaits `rest` after each megabyte. */
export async function* verifySnapshotFiles(
  directory: string,
  rest: () => Promise<void>,
): AsyncIterable<{ readonly path: string; readonly isIntact: boolean }> {
  for (const { name } of filterSnapshotFiles(await openSnapshotLocation(directory, {}).list()).toReversed()) {
    const path = join(directory, name);
    try {
      yield { path, isIntact: await matchesDigest(path, rest) };
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "EIO") yield { path, isIntact: false };
      // Retention may have deleted the file.
      else if (code !== "ENOENT") throw error;
    }
  }
}

async function matchesDigest(path: string, rest: () => Promise<void>): Promise<boolean> {
  await using file = await open(path);
  const end = (await file.stat()).size - digestBytes;
  if (end <= 0) return false;

  const buffer = Buffer.allocUnsafe(stepBytes);
  const read = async (at: number, length: number) =>
    buffer.subarray(0, (await file.read(buffer, 0, length, at)).bytesRead);
  const hash = createHash("sha256");
  for (let at = 0; at < end; at += stepBytes) {
    hash.update(await read(at, Math.min(stepBytes, end - at)));
    await rest();
  }
  return hash.digest().equals(await read(end, digestBytes));
}
