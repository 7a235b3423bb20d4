/** Helpers shared by all kinds of restore. */
import { PermanentError } from "#control/controllers/public.ts";
import { errorMessage } from "#lib/base/index.ts";
import { clusterRepository } from "../../api/backups.ts";
import type { RepositoryName, SnapshotCopy } from "../../api/kinds/backup.ts";

/** Tries each copy in turn, from the repository called `name`. If all fail, rejects with the combined errors. */
export async function readFromAnyCopy<T>(
  what: string,
  copies: readonly SnapshotCopy[] = [],
  read: (repository: RepositoryName, snapshotId: string) => Promise<T>,
  name = clusterRepository,
): Promise<T> {
  if (copies.length === 0) throw new PermanentError(`the backup does not contain ${what}`);
  const errors = new Set<string>();
  for (const { location, snapshotId } of copies) {
    try {
      return await read({ location, name }, snapshotId);
    } catch (error) {
      if (error instanceof PermanentError) throw error;
      errors.add(errorMessage(error));
    }
  }
  throw new Error([...errors].join("; "));
}
