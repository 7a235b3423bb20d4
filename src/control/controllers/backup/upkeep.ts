/** Verifies backups, and deletes their data. Only the leader does that. */
import { ifFound, resourceReferences } from "#api/client/index.ts";
import { type Backup, keeperOf } from "#api/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { distinctRepositories, keyOfRepository, snapshotsOf } from "./plan.ts";
import type { BackupContext } from "./engine.ts";
import { hasReason, labelOf, Repositories, SubstitutionError } from "./repositories.ts";
import { uidTagOf } from "./status.ts";

/** A null field clears the same field of an earlier verification. */
export interface Verdict {
  /** All that is wrong. */
  readonly error: string | null;
  readonly substitution: string | null;
}

/** Reads all data of the repositories that have a part of the backup. */
export async function verifyBackup(context: BackupContext, backup: Backup): Promise<Verdict> {
  using repositories = await Repositories.open(context, backup.spec.target);
  const errors: unknown[] = [];
  if (backup.status?.phase === "Failed") errors.push(new Error("the backup has failed"));
  for (const snapshots of Map.groupBy(snapshotsOf(backup), keyOfRepository).values()) {
    const name = snapshots[0]!;
    try {
      const repository = await repositories.onLeader(name, "read");
      const present = await repository.snapshots();
      const missing = snapshots.find(({ snapshotId }) => !present.some(({ id }) => id.startsWith(snapshotId)));
      if (missing !== undefined) throw new Error(`${labelOf(name)} has lost the snapshot ${missing.snapshotId}`);
      await repository.check();
    } catch (error) {
      errors.push(error);
    }
  }
  return {
    error: errors.map(errorMessage).join("; ") || null,
    substitution: errors.find((error) => error instanceof SubstitutionError)?.message ?? null,
  };
}

/** Deletes the snapshots of backups with one target. It goes on after a failure, and then rejects with the first one. */
export async function discardBackups(context: BackupContext, discarded: readonly Backup[]): Promise<void> {
  const names = distinctRepositories(discarded.flatMap(({ status }) => status?.repositories ?? []));
  if (names.length === 0) return;
  using repositories = await Repositories.open(context, discarded[0]!.spec.target);
  const tags = new Set(discarded.map(uidTagOf));
  const errors: unknown[] = [];
  for (const name of names) {
    try {
      const keeper = keeperOf(name.place)?.nodeName;
      if (keeper && !(await ifFound(context.client.get(resourceReferences.nodes, { name: keeper })))) continue;
      const repository = await repositories.onLeader(name, "full");
      const own = (await repository.snapshots()).filter((snapshot) => snapshot.tags?.some((tag) => tags.has(tag)));
      if (own.length > 0) await repository.forget(own.map(({ id }) => id));
    } catch (error) {
      // An attempt that has failed may have left no repository, or have met one with another password.
      const hasData = discarded.flatMap(snapshotsOf).some((each) => keyOfRepository(each) === keyOfRepository(name));
      if (hasData && !(keeperOf(name.place)?.folder === undefined && hasReason(error, "NoRepository")))
        errors.push(error);
    }
  }
  if (errors.length > 0) throw errors[0];
}
