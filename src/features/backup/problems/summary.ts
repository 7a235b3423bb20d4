/** Summarizes the state of the backups in each location. */
import { parseTime } from "#api/index.ts";
import { type BackupSource, findBackupSources, withoutSpecialFiles } from "../api/backup-sources.ts";
import {
  finishedBackups,
  isBackupComplete,
  isBackupLost,
  isInFuture,
  lastVerifiedOf,
  backupTimeOf,
  backupsWithLostCopies,
  hasBackupSucceeded,
} from "../api/backups.ts";
import type { Backup, BackupSchedule } from "../api/kinds/backup.ts";
import type { BackupState } from "./state.ts";

export interface BackupTargetSummary {
  readonly location: string;
  /** The newest restorable backup. */
  readonly newest: Backup | undefined;
  /** The newest backup, if it has errors. */
  readonly failed: Backup | undefined;
  /** The most recently verified backup, if its verification failed. */
  readonly damaged: Backup | undefined;
  /** The newest backup whose verification could not read every repository. */
  readonly inconclusive: Backup | undefined;
  /** Backups with a lost copy that no later backup has replaced, newest first. */
  readonly lost: readonly Backup[];
  /** The backups with a repository that cannot be checked, newest first. */
  readonly unchecked: readonly Backup[];
  readonly datedInFuture: readonly Backup[];
  /** True if a schedule that is not suspended writes to this location. */
  readonly isScheduled: boolean;
  readonly late: readonly BackupSchedule[];
  readonly lastSuccessfulTime: string | undefined;
  readonly lastCompleteTime: string | undefined;
  readonly lastVerificationTime: string | undefined;
}

export function summarizeBackupTargets(
  { backups = [], backupSchedules = [] }: BackupState,
  nowMs: number,
): readonly BackupTargetSummary[] {
  const locations = new Set([...backups, ...backupSchedules].map(({ spec }) => spec.target.location));
  return Array.from(locations, (location): BackupTargetSummary => {
    const isHere = ({ spec }: Backup | BackupSchedule) => spec.target.location === location;
    const ended = finishedBackups(backups.filter(isHere));
    const schedules = backupSchedules.filter(isHere);
    const verified = lastVerifiedOf(ended);
    const isGood = ({ status }: Backup) => !status?.verification?.error;
    const verifiedTimes = [
      lastVerifiedOf(ended.filter(isGood))?.status?.verification?.time,
      ...schedules.map(({ status }) => status?.lastVerificationTime),
    ];
    const success = ended.find(hasBackupSucceeded);
    const complete = ended.find(isBackupComplete);
    return {
      location,
      newest: ended.find((each) => each.status!.phase !== "Failed" && !isBackupLost(each)),
      failed: ended[0] === success ? undefined : ended[0],
      damaged: verified === undefined || isGood(verified) ? undefined : verified,
      inconclusive: ended.find(({ status }) => status?.verification?.uncheckedRepositories?.length),
      lost: backupsWithLostCopies(ended),
      unchecked: ended.filter(({ status }) => status!.uncheckedRepositories?.length),
      datedInFuture: ended.filter((each) => isInFuture(backupTimeOf(each), nowMs)),
      isScheduled: schedules.some(({ spec }) => !spec.suspend),
      late: schedules.filter(
        ({ spec, status }) => !spec.suspend && (parseTime(status?.overdueTime) ?? Infinity) <= nowMs,
      ),
      lastSuccessfulTime: success && backupTimeOf(success),
      lastCompleteTime: complete && backupTimeOf(complete),
      lastVerificationTime: verifiedTimes.filter(Boolean).sort().at(-1),
    };
  });
}

/** Returns the storage that pods write to, or an empty list if a required list is unavailable. */
export function backupSourcesOf(state: BackupState): readonly BackupSource[] {
  const {
    persistentVolumes: volumes,
    persistentVolumeClaims: claims,
    pods,
    backupRules: rules,
    nodes,
    backups,
  } = state;
  if (!volumes || !claims || !pods || !rules || !nodes || !backups) return [];
  const nodeNames = nodes.map(({ metadata }) => metadata.name);
  return withoutSpecialFiles(findBackupSources({ volumes, claims, pods, rules, nodeNames }), backups);
}

/** Returns true if a schedule writes to the target, or no other target has a complete backup that is as recent. */
export function isReliedOn(target: BackupTargetSummary, all: readonly BackupTargetSummary[]): boolean {
  const isAsRecent = ({ lastSuccessfulTime: time }: BackupTargetSummary) =>
    time !== undefined && time >= (target.lastSuccessfulTime ?? "");
  return target.isScheduled || !all.some((other) => other !== target && isAsRecent(other));
}
