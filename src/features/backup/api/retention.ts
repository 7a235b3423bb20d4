import { hostPathId, type LiveObject, parseTime } from "#api/index.ts";
import { applyRetentionPolicy } from "#lib/base/index.ts";
import { restoredFromOf } from "./backup-sources.ts";
import {
  backupTimeOf,
  hasBackupSucceeded,
  isBackupDamaged,
  isBackupLost,
  isRestoreFinished,
  isVerificationPending,
  latestVolumeCopies,
} from "./backups.ts";
import { emptiedVolumesOf } from "./emptied-volumes.ts";
import type { BackupRule } from "./kinds/backup-rule.ts";
import type { BackedUpVolume, Backup, BackupSchedule } from "./kinds/backup.ts";
import type { Restore } from "./kinds/restore.ts";

export interface RetentionExceptions {
  /** Existing volumes. Their newest copies, and the last data of emptied ones, are kept regardless of the policy. */
  readonly volumeNames: ReadonlySet<string>;
  /** The UID of the Backup that each volume was restored from, by volume name. Kept until it has a verified copy. */
  readonly restoredFrom?: ReadonlyMap<string, string>;
  /** Backups that a restore is reading. */
  readonly inUse: ReadonlySet<string>;
}

/**
 * Returns the backups to delete. A complete backup can be displaced only by another complete backup. The retention
 * policy is applied again together with the incomplete backups, because one namespace can make every backup
 * incomplete. The newest verified backup is always kept.
 *
 * @param ended the result of `finishedBackups`
 */
export function expiredBackups(
  ended: readonly Backup[],
  policy: BackupSchedule["spec"]["keep"],
  { volumeNames, restoredFrom, inUse }: RetentionExceptions,
): readonly Backup[] {
  const { last = 3, daily = 7, weekly = 4, monthly = 6 } = policy ?? {};
  const timeMsOf = (backup: Backup) => parseTime(backupTimeOf(backup))!;
  const keep = { last, calendar: { daily, weekly, monthly, timeMsOf } };
  const complete = ended.filter(hasBackupSucceeded);
  // A lost or damaged backup never displaces an intact backup. It is still retained as usual, because its disk may come
  // back, and most of its files may be readable.
  const retain = (all: readonly Backup[]) => [
    ...applyRetentionPolicy(all, keep),
    ...applyRetentionPolicy(all.filter(isIntact), keep),
  ];
  const lastComplete = complete.find(isIntact);
  const sinceComplete = lastComplete === undefined ? ended : ended.slice(0, ended.indexOf(lastComplete));
  const newestWith = (name: string) => ended.find(({ status }) => status!.volumes?.some((each) => each.name === name));
  const verified = latestVolumeCopies(ended.filter(isVerified));
  const inheritedBy = (name: string) =>
    verified.has(name) ? undefined : ended.find(({ metadata }) => metadata.uid === restoredFrom?.get(name));
  const volumeCopies = [...latestVolumeCopies(ended).values(), ...latestVolumeCopies(ended.filter(isIntact)).values()];
  const isInUse = ({ name, hostPath }: BackedUpVolume) =>
    volumeNames.has(name) || (hostPath !== undefined && volumeNames.has(hostPathId("*", hostPath.path)));
  const kept = new Set([
    ...retain(complete),
    ...retain(ended.filter(({ status }) => status!.phase !== "Failed")),
    sinceComplete.find(({ status }) => status!.phase === "Failed"),
    ended.find(isVerified),
    complete.find(isVerified),
    ...Array.from(volumeNames, newestWith),
    ...Array.from(restoredFrom?.keys() ?? [], inheritedBy),
    ...volumeCopies.filter(({ saved }) => isInUse(saved)).map(({ backup }) => backup),
    ...emptiedVolumesOf(ended).flatMap(({ saved, lastWithData }) => (isInUse(saved) ? lastWithData : [])),
  ]);
  return ended.filter((each) => !kept.has(each) && !inUse.has(each.metadata.name) && !isVerificationPending(each));
}

export function retentionExceptionsOf(
  volumes: readonly Pick<LiveObject, "metadata">[],
  rules: readonly BackupRule[],
  restores: readonly Restore[],
): RetentionExceptions {
  return {
    volumeNames: new Set([
      ...volumes.map(({ metadata }) => metadata.name),
      ...rules.flatMap(({ spec }) => (spec.action === "Include" ? [spec.source] : [])),
    ]),
    restoredFrom: new Map(volumes.map((volume) => [volume.metadata.name, restoredFromOf(volume).backupUid])),
    inUse: new Set(restores.filter((each) => !isRestoreFinished(each)).map(({ spec }) => spec.backupName)),
  };
}

const isIntact = (backup: Backup): boolean => !isBackupLost(backup) && !isBackupDamaged(backup);

/** An inconclusive verification has no time. */
function isVerified(backup: Backup): boolean {
  const { time, error } = backup.status?.verification ?? {};
  return time !== undefined && !error && isIntact(backup);
}
