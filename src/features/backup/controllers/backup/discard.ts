/** Deletes the data of backups. Runs only on the leader. */
import { errorMessage } from "#lib/base/index.ts";
import { repositoryHostOf, hasBackupSucceeded } from "../../api/backups.ts";
import type { Backup } from "../../api/kinds/backup.ts";
import type { BackupContext } from "../engine.ts";
import { hasResticReason, BackupRepositories, isHostRemoved } from "../repositories.ts";
import { uidTagOf } from "../status.ts";
import { copiedRepositories, distinctRepositories, repositoryKeyOf } from "./plan.ts";
import { RepositoryHealth } from "./repository-health.ts";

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
      if (await isHostRemoved(context, name)) continue;
      const repository = await repositories.onLeader(name, "full");
      const own = (await repository.snapshots()).filter((snapshot) => snapshot.tags?.some((tag) => tags.has(tag)));
      await repository.forget(own.map(({ id }) => id));

      // Pruning would delete damaged packs, and restic refuses it while a snapshot references lost data.
      const health = new RepositoryHealth(context, repositories, name);
      await health.refresh();
      if (await health.recorded()) continue;

      // A backup that ran out of space, or a failed prune, leaves data that no snapshot references.
      const mayHaveLeftovers = discarded.some((each) => !hasBackupSucceeded(each) || each.status!.discardError);
      if (own.length > 0 || mayHaveLeftovers) await repository.prune();
    } catch (error) {
      context.signal.throwIfAborted();
      // The next attempt succeeds once the damage is repaired or recorded.
      if (hasResticReason(error, "Damaged")) await new RepositoryHealth(context, repositories, name).investigate();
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
