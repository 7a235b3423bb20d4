/** Verifies backups and deletes their data. Runs only on the leader. */
import { undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { repositoryHostOf } from "../../api/backups.ts";
import type { Backup, RepositoryName } from "../../api/kinds/backup.ts";
import type { BackupContext } from "../engine.ts";
import { hasResticReason, describeRepository, BackupRepositories, RepositoryMismatchError } from "../repositories.ts";
import { uidTagOf } from "../status.ts";
import { copiedRepositories, distinctRepositories, repositoryKeyOf, snapshotsOf } from "./plan.ts";

/** Applied as a merge patch, so null clears the field from an earlier verification. */
export interface VerificationResult {
  /** All errors, joined. */
  readonly error: string | null;
  readonly keyMismatchError: string | null;
  /** Null if the verification failed before it reached the repositories. */
  readonly failedRepositories: readonly RepositoryName[] | null;
}

/** Reads and checks all data in the repositories that contain part of the backup. */
export async function verifyBackup(context: BackupContext, backup: Backup): Promise<VerificationResult> {
  using repositories = await BackupRepositories.of(context, backup);
  const errors: unknown[] = [];
  const failedRepositories: RepositoryName[] = [];
  if (backup.status?.phase === "Failed") errors.push(new Error("the backup failed"));
  for (const snapshots of Map.groupBy(snapshotsOf(backup), repositoryKeyOf).values()) {
    const name = snapshots[0];
    try {
      const repository = await repositories.onLeader(name, "read");
      const present = await repository.snapshots();
      const missing = snapshots.find(({ snapshotId }) => !present.some(({ id }) => id.startsWith(snapshotId)));
      if (missing !== undefined)
        throw new Error(`${describeRepository(name)} is missing the snapshot ${missing.snapshotId}`);
      await repository.check();
    } catch (error) {
      context.signal.throwIfAborted();
      errors.push(error);
      failedRepositories.push({ location: name.location, name: name.name });
    }
  }
  return {
    failedRepositories,
    error: errors.map(errorMessage).join("; ") || null,
    keyMismatchError: errors.find((error) => error instanceof RepositoryMismatchError)?.message ?? null,
  };
}

/**
 * Deletes the snapshots of backups that share a target and a generation. A failing repository does not stop the others.
 *
 * @returns the error for each backup that still has data
 */
export async function discardBackups(
  context: BackupContext,
  discarded: readonly Backup[],
): Promise<ReadonlyMap<Backup, string>> {
  const failures = new Map<Backup, string>();
  const names = distinctRepositories(discarded.flatMap(({ status }) => status?.repositories ?? []));
  if (names.length === 0) return failures;
  using repositories = await BackupRepositories.of(context, discarded[0]!);
  const tags = new Set(discarded.map(uidTagOf));
  for (const name of names) {
    try {
      const host = repositoryHostOf(name.location)?.nodeName;
      if (host && !(await undefinedIfNotFound(context.client.get(resourceReferences.nodes, { name: host })))) continue;
      const repository = await repositories.onLeader(name, "full");
      const own = (await repository.snapshots()).filter((snapshot) => snapshot.tags?.some((tag) => tags.has(tag)));
      // A backup that ran out of space, or a failed prune, leaves data that no snapshot references.
      const mayHaveLeftovers = discarded.some(({ status }) => status?.phase !== "Completed" || status.discardError);
      if (own.length > 0 || mayHaveLeftovers) await repository.forget(own.map(({ id }) => id));
    } catch (error) {
      context.signal.throwIfAborted();
      // A missing repository counts as deleted, except in a node directory, whose disk may just be unmounted.
      if (repositoryHostOf(name.location)?.directory === undefined && hasResticReason(error, "NoRepository")) continue;
      // A failed attempt may not have created a repository, or may have found a repository with a different password.
      const hasData = (backup: Backup) =>
        copiedRepositories(backup).some((each) => repositoryKeyOf(each) === repositoryKeyOf(name));
      for (const backup of discarded.filter(hasData)) failures.getOrInsert(backup, errorMessage(error));
    }
  }
  return failures;
}
