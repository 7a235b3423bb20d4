/** Determines which copies of a backup are lost, and whether to start a replacement backup. Pure. */
import { isNodeReady, type Manifest } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import {
  clusterRepository,
  finishedBackups,
  isBackupFinished,
  isRestoreFinished,
  isBackupCopyLost,
  newBackupName,
  peerNodesBackupTarget,
  restoredBackupAnnotation,
  backupSequenceOf,
  backupsWithLostCopies,
  hasBackupSucceeded,
} from "../../api/backups.ts";
import type { Backup, BackupSchedule, BackupStatus, RepositoryName } from "../../api/kinds/backup.ts";
import type { Restore } from "../../api/kinds/restore.ts";
import { copiedRepositories, repositoryKeyOf, mayRecreateTarget, snapshotsOf } from "../backup/plan.ts";

/** The snapshots in a repository, or why they could not be listed. A missing repository has no snapshots. */
export type SnapshotListing =
  { readonly snapshotIds: readonly string[]; readonly dataFileCount?: number } | { readonly error: string };

export type BackupCopyCheckStatus = Required<
  Pick<BackupStatus, "lostCopies" | "uncheckedRepositories" | "lostAtSequence">
>;

/**
 * Returns the backup's status fields after a check. Repositories without a listing keep their previous result.
 *
 * @param listings taken after the backup finished, by `repositoryKeyOf`
 * @param newestSequence sequence number of the newest finished backup in the same location
 */
export function backupCopyCheckStatusOf(
  backup: Backup,
  listings: ReadonlyMap<string, SnapshotListing>,
  newestSequence: number,
): BackupCopyCheckStatus {
  const { uncheckedRepositories: before = [], lostAtSequence = 0 } = backup.status!;
  const lost = snapshotsOf(backup).filter((copy) => {
    const listing = listings.get(repositoryKeyOf(copy));
    if (listing === undefined || "error" in listing) return isBackupCopyLost(backup, copy);
    return !listing.snapshotIds.some((id) => id.startsWith(copy.snapshotId));
  });
  const unchecked = (name: RepositoryName) => {
    const listing = listings.get(repositoryKeyOf(name));
    const known = before.filter((each) => repositoryKeyOf(each) === repositoryKeyOf(name));
    if (listing === undefined) return known;
    if (!("error" in listing)) return [];
    // Keep the first error, because a varying message would cause a write on every check.
    return known.length > 0 ? known : [{ ...name, error: listing.error }];
  };
  // The original cluster may have pruned old backups after saving the store that this cluster was restored from.
  const isInherited = backup.metadata.annotations?.[restoredBackupAnnotation] !== undefined;
  const noticedAt = isInherited ? backupSequenceOf(backup) : newestSequence;
  return {
    lostCopies: lost.map(({ location, snapshotId }) => ({ location, snapshotId })),
    uncheckedRepositories: copiedRepositories(backup).flatMap(unchecked),
    lostAtSequence: lost.some((copy) => !isBackupCopyLost(backup, copy)) ? noticedAt : lostAtSequence,
  };
}

export interface ReplacementBackupInput {
  readonly location: string;
  readonly backups: readonly Backup[];
  readonly schedules: readonly BackupSchedule[];
  readonly restores: readonly Restore[];
  readonly nodes: readonly Node[];
  readonly nowMs: number;
}

/**
 * Returns the replacement Backup and the backup that lost a copy, or undefined if none is needed or could succeed now.
 */
export function planReplacementBackup(
  input: ReplacementBackupInput,
): { readonly backup: Manifest<Backup>; readonly lost: Backup } | undefined {
  const { location, nowMs } = input;
  const isHere = ({ spec }: Backup | BackupSchedule) => spec.target.location === location;
  const here = input.backups.filter(isHere);
  const [newest] = finishedBackups(here);
  if (newest === undefined) return undefined;
  // Each loss triggers one attempt. If that backup fails, it is reported separately and a schedule retries it.
  const unreplaced = backupsWithLostCopies(here).find(
    ({ status }) => status!.lostAtSequence! >= backupSequenceOf(newest),
  );
  const lost = unreplaced ?? (lacksCopies(finishedBackups(here), input.nodes) ? newest : undefined);
  if (lost === undefined) return undefined;
  if (here.some((each) => !isBackupFinished(each) && !each.spec.discard)) return undefined;
  if (newest.status!.keyMismatchError !== undefined || !input.restores.every(isRestoreFinished)) return undefined;
  if (location === peerNodesBackupTarget && input.nodes.filter(isNodeReady).length < 2) return undefined;
  const hasClusterRepository = finishedBackups(here).some((backup) =>
    snapshotsOf(backup).some((copy) => copy.name === clusterRepository && !isBackupCopyLost(backup, copy)),
  );
  if (!hasClusterRepository && !mayRecreateTarget(location)) return undefined;

  const schedules = input.schedules.filter(isHere);
  const schedule = schedules.find(({ spec }) => !spec.suspend);
  // A cluster restored as a drill must not write to the original cluster's target.
  const isInherited = newest.metadata.annotations?.[restoredBackupAnnotation] !== undefined;
  if (schedule === undefined && (schedules.length > 0 || isInherited)) return undefined;
  const scheduleName = schedule?.metadata.name;
  const backup = {
    metadata: { name: newBackupName(scheduleName ?? "backup", nowMs, input.backups) },
    spec: { target: (schedule ?? newest).spec.target, ...(scheduleName && { scheduleName }) },
  };
  return { backup, lost };
}

/**
 * Returns true if the newest backup has fewer copies than the previous backup, and the missing nodes are ready again.
 */
function lacksCopies([newest, previous]: readonly Backup[], nodes: readonly Node[]): boolean {
  const countOf = (backup: Backup | undefined) => backup?.status!.state?.length ?? 0;
  const possible = Math.min(
    countOf(previous),
    newest!.spec.target.copies ?? Infinity,
    nodes.filter(isNodeReady).length - 1,
  );
  return hasBackupSucceeded(newest!) && countOf(newest) < possible;
}
