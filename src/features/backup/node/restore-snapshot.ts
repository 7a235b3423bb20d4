import type { LostFiles, SnapshotToRestore } from "../api/backups.ts";
import type { Restic } from "../restic/index.ts";

const listedPathsMax = 1_000;
const pathLengthMax = 300;

/** Fills the directory `path`. Returns undefined unless the restore is partial. */
export async function restoreSnapshot(
  restic: Restic,
  { repository, snapshotId, onDamage }: SnapshotToRestore,
  path: string,
  signal: AbortSignal,
): Promise<LostFiles | undefined> {
  const opened = restic.open(repository, signal);
  if (onDamage !== "skip") {
    await opened.restore(snapshotId, path);
    return onDamage && { count: 0, paths: [] };
  }
  const lost = await opened.restoreReadable(snapshotId, path);
  return { count: lost.length, paths: lost.slice(0, listedPathsMax).map((each) => each.slice(0, pathLengthMax)) };
}
