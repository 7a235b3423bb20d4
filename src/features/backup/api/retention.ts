import { parseTime } from "#api/index.ts";
import { applyRetentionPolicy } from "#lib/base/index.ts";
import { backupTimeOf, isBackupLost, isVerificationPending, latestVolumeCopies } from "./backups.ts";
import type { Backup, BackupSchedule } from "./kinds/backup.ts";

export interface RetentionExceptions {
  /** Existing volumes. The newest copy of each is kept regardless of the retention policy. */
  readonly volumeNames: ReadonlySet<string>;
  /** Backups that a restore is reading. */
  readonly inUse: ReadonlySet<string>;
}

/**
 * Returns the backups to delete. A complete backup can be displaced only by another complete backup. The retention
 * policy is applied separately to the incomplete backups made since the last complete backup.
 *
 * @param ended the result of `finishedBackups`
 */
export function expiredBackups(
  ended: readonly Backup[],
  policy: BackupSchedule["spec"]["keep"],
  { volumeNames, inUse }: RetentionExceptions,
): readonly Backup[] {
  const { last = 3, daily = 7, weekly = 4, monthly = 6 } = policy ?? {};
  const timeMsOf = (backup: Backup) => parseTime(backupTimeOf(backup))!;
  const keep = { last, calendar: { daily, weekly, monthly, timeMsOf } };
  const withPhase = (all: readonly Backup[], phase: string) => all.filter(({ status }) => status!.phase === phase);
  const complete = withPhase(ended, "Completed");
  // A lost backup never displaces an intact backup. It is still retained as usual, because its disk may come back.
  const intact = complete.filter((each) => !isBackupLost(each));
  const sinceComplete = intact.length === 0 ? ended : ended.slice(0, ended.indexOf(intact[0]!));
  const newestWith = (name: string) => ended.find(({ status }) => status!.volumes?.some((each) => each.name === name));
  const kept = new Set([
    ...applyRetentionPolicy(complete, keep),
    ...applyRetentionPolicy(intact, keep),
    ...Array.from(volumeNames, newestWith),
    ...applyRetentionPolicy(withPhase(sinceComplete, "PartiallyFailed"), keep),
    ...withPhase(sinceComplete, "Failed").slice(0, 1),
    ...[...latestVolumeCopies(ended)].flatMap(([name, { backup }]) => (volumeNames.has(name) ? [backup] : [])),
  ]);
  return ended.filter((each) => !kept.has(each) && !inUse.has(each.metadata.name) && !isVerificationPending(each));
}
