/** Helpers shared by all kinds of restore. */
import { PermanentError } from "#control/controllers/public.ts";
import { errorMessage, shellQuoteIfNeeded } from "#lib/base/index.ts";
import { clusterRepository, damagedRestoreError, type LostFiles, type SnapshotToRestore } from "../../api/backups.ts";
import type { BackedUpVolume, RepositoryName, SnapshotCopy } from "../../api/kinds/backup.ts";
import type { Restore } from "../../api/kinds/restore.ts";
import { ResticError } from "../../restic/index.ts";
import { hasResticReason } from "../repositories.ts";

/** Keeps a Restore's status well below the store's object size limit. */
const lostFileLinesMax = 1_000;
const pathLengthMax = 300;

/** Tries each copy in turn, from the repository called `name`. If all fail, rejects with the combined errors. */
export async function readFromAnyCopy<T>(
  what: string,
  copies: readonly SnapshotCopy[] = [],
  read: (repository: RepositoryName, snapshotId: string) => Promise<T>,
  name = clusterRepository,
): Promise<T> {
  if (copies.length === 0) throw new PermanentError(`the backup does not contain ${what}`);
  const errors = new Set<string>();
  let isDamaged = false;
  for (const { location, snapshotId } of copies) {
    try {
      return await read({ location, name }, snapshotId);
    } catch (error) {
      if (error instanceof PermanentError) throw error;
      isDamaged ||= hasResticReason(error, "Damaged");
      errors.add(errorMessage(error));
    }
  }
  const message = [...errors].join("; ");
  throw isDamaged ? new ResticError("Damaged", message) : new Error(message);
}

export interface VolumeRead<T> {
  readonly restore: Restore;
  readonly saved: BackedUpVolume;
  /** The `agent` command that has the same source and destination. */
  readonly command: readonly string[];
  readonly read: (
    repository: RepositoryName,
    snapshotId: string,
    onDamage: SnapshotToRestore["onDamage"],
  ) => Promise<T>;
}

/** Like `readFromAnyCopy`. A partial restore reads a damaged copy only if no copy can be read completely. */
export async function readVolume<T>(what: string, { restore, saved, command, read }: VolumeRead<T>): Promise<T> {
  const { partial } = restore.spec;
  const tryCopies = (onDamage: SnapshotToRestore["onDamage"]) =>
    readFromAnyCopy(what, saved.copies, (name, snapshotId) => read(name, snapshotId, onDamage), saved.node);
  try {
    return await tryCopies(partial ? "fail" : undefined);
  } catch (error) {
    if (!hasResticReason(error, "Damaged")) throw error;
    if (partial) return tryCopies("skip");

    const words = ["agent", ...command, "--partial"].map((word) => shellQuoteIfNeeded(word));
    throw new ResticError("Damaged", damagedRestoreError(words.join(" "), errorMessage(error)));
  }
}

/** @param volumeCount the number of volumes that share the Restore's status */
export function describeLostFiles(
  { name, claim }: BackedUpVolume,
  lost: LostFiles | undefined,
  volumeCount = 1,
): readonly string[] {
  const source = claim || name;
  if (lost === undefined)
    return [`${source} may lack files, but an interruption has lost their list; restore it again to see them`];

  const listed = lost.paths.slice(0, lostFileLinesMax / volumeCount);
  const lines = listed.map(
    (path) => `${source} lacks ${JSON.stringify(path.slice(0, pathLengthMax))}, which is damaged in the backup`,
  );
  return lost.count > listed.length ? [...lines, `${source} lacks ${lost.count - listed.length} more files`] : lines;
}
