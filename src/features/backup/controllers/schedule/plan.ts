/** Decides which backups a BackupSchedule creates, verifies and deletes next. Pure. */
import { formatTime, nextScheduleTimeMs, parseSchedule, parseTime } from "#api/index.ts";
import { dueAtMs, overdueAtMs, applyRetentionPolicy } from "#lib/base/index.ts";
import {
  compareBackups,
  finishedBackups,
  isBackupFinished,
  isBackupLost,
  isInFuture,
  isVerificationPending,
  latestVolumeCopies,
  backupTimeOf,
} from "../../api/backups.ts";
import type { Backup, BackupSchedule, BackupScheduleStatus } from "../../api/kinds/backup.ts";

export interface BackupScheduleInput {
  readonly schedule: BackupSchedule;
  /** Backups created by this schedule. */
  readonly backups: readonly Backup[];
  /** Existing volumes. The newest copy of each is kept regardless of the retention policy. */
  readonly volumeNames: ReadonlySet<string>;
  /** Backups that a restore is reading. */
  readonly inUse: ReadonlySet<string>;
  readonly nowMs: number;
}

export interface BackupSchedulePlan {
  readonly status: BackupScheduleStatus;
  readonly isDue: boolean;
  readonly verify?: Backup | undefined;
  readonly discard: readonly Backup[];
}

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;
/** Delay before retrying a failed backup, unless the next scheduled time is earlier. */
const retryMs = { Failed: 15 * minuteMs, PartiallyFailed: 60 * minuteMs };
/** Minimum time that a backup may take before it counts as overdue. */
const graceMs = 10 * minuteMs;
const firstBackupMsMax = dayMs;

export function planBackupSchedule(input: BackupScheduleInput): BackupSchedulePlan {
  const { schedule, backups, nowMs } = input;
  const { spec, status: before = {} } = schedule;
  const parsed = parseSchedule(spec.schedule);
  const after = (ms: number) => (typeof parsed === "string" ? undefined : nextScheduleTimeMs(parsed, undefined, ms));
  const message =
    typeof parsed === "string" ? parsed : after(nowMs) === undefined ? "the schedule never fires" : undefined;
  const ended = finishedBackups(backups);
  const success = ended.find(({ status }) => status!.phase === "Completed");
  const verified = ended.flatMap(({ status }) =>
    status!.verification && !status!.verification.error ? [status!.verification.time] : [],
  );
  /** Ignores timestamps in the future. They come from a wrong clock and do not show when something last happened. */
  const latestPast = (times: readonly (string | undefined)[]) =>
    latest(times.filter((time) => !isInFuture(time, nowMs)));
  const known = {
    message,
    lastScheduleTime: before.lastScheduleTime,
    lastSuccessfulTime: success ? backupTimeOf(success) : before.lastSuccessfulTime,
    lastVerificationTime: latestPast([before.lastVerificationTime, ...verified]),
  };
  if (message !== undefined || spec.suspend) return { status: known, isDue: false, discard: [] };

  const running = backups.find((each) => !isBackupFinished(each) && !each.spec.discard);
  const last = backups.toSorted(compareBackups).at(-1);
  const lastTimes = [before.lastScheduleTime, last && backupTimeOf(last)].filter((time) => time !== undefined);
  // If all known timestamps are in the future, count from now.
  const lastTime = lastTimes.length === 0 ? undefined : (latestPast(lastTimes) ?? formatTime(nowMs));
  const lastMs = parseTime(lastTime);
  const dueMs =
    lastMs === undefined
      ? nowMs
      : dueAtMs((ms) => after(ms)!, { lastMs, retryAtMs: retryTimeOf(ended[0], { lastMs, nowMs }) });
  const isDue = running === undefined && dueMs <= nowMs;

  const sinceTime = known.lastSuccessfulTime ?? schedule.metadata.creationTimestamp;
  const lateAfter = (ms: number) =>
    known.lastSuccessfulTime === undefined
      ? ms + firstBackupMsMax
      : overdueAtMs(after(ms)!, { graceMs, lastDurationMs: durationOf(success) });
  const lateMs = isInFuture(sinceTime, nowMs)
    ? Math.min(lateAfter(nowMs), parseTime(before.overdueTime) ?? Infinity)
    : lateAfter(parseTime(sinceTime)!);
  const status = {
    ...known,
    lastScheduleTime: isDue ? formatTime(nowMs) : lastTime,
    nextScheduleTime: formatTime(dueMs > nowMs ? dueMs : after(nowMs)!),
    overdueTime: formatTime(lateMs),
  };

  const newest = ended.find((each) => each.status!.phase !== "Failed");
  const isVerificationDue =
    nowMs - (parseTime(known.lastVerificationTime) ?? 0) >= (spec.verificationIntervalDays ?? 7) * dayMs;
  const verify =
    isVerificationDue && !ended.some(isVerificationPending) && !newest?.status!.verification ? newest : undefined;
  return { status, isDue, verify, discard: expiredOf(ended, input) };
}

function retryTimeOf(
  newest: Backup | undefined,
  { lastMs, nowMs }: { readonly lastMs: number; readonly nowMs: number },
): number {
  const { phase, completionTime } = newest?.status ?? {};
  if (phase !== "Failed" && phase !== "PartiallyFailed") return Infinity;
  return (isInFuture(completionTime, nowMs) ? lastMs : parseTime(completionTime)!) + retryMs[phase];
}

/** Capped, in case the clock was changed during the backup. */
const durationOf = (backup: Backup | undefined): number =>
  Math.min(dayMs, (parseTime(backup?.status?.completionTime) ?? 0) - (parseTime(backup?.status?.startTime) ?? 0));

const latest = (times: readonly (string | undefined)[]): string | undefined =>
  times
    .filter((time) => time !== undefined)
    .sort()
    .at(-1);

/**
 * Returns the backups to delete. A complete backup can be displaced only by another complete backup. The retention
 * policy is applied separately to the incomplete backups made since the last complete backup.
 */
function expiredOf(ended: readonly Backup[], { schedule, volumeNames, inUse }: BackupScheduleInput): readonly Backup[] {
  const { last = 3, daily = 7, weekly = 4, monthly = 6 } = schedule.spec.keep ?? {};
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
