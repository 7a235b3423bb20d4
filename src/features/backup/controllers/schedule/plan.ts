/** Decides which backups a BackupSchedule creates, verifies and deletes next. Pure. */
import { formatTime, nextScheduleTimeMs, parseSchedule, parseTime } from "#api/index.ts";
import { dueAtMs, overdueAtMs } from "#lib/base/index.ts";
import {
  compareBackups,
  finishedBackups,
  isBackupFinished,
  isInFuture,
  isVerificationPending,
  backupTimeOf,
  hasBackupSucceeded,
} from "../../api/backups.ts";
import type { Backup, BackupSchedule, BackupScheduleStatus } from "../../api/kinds/backup.ts";
import { expiredBackups, type RetentionExceptions } from "../../api/retention.ts";

export interface BackupScheduleInput extends RetentionExceptions {
  readonly schedule: BackupSchedule;
  /** Backups created by this schedule. */
  readonly backups: readonly Backup[];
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
  const success = ended.find(hasBackupSucceeded);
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
  return { status, isDue, verify, discard: expiredBackups(ended, spec.keep, input) };
}

function retryTimeOf(
  newest: Backup | undefined,
  { lastMs, nowMs }: { readonly lastMs: number; readonly nowMs: number },
): number {
  const { phase, completionTime } = newest?.status ?? {};
  if ((phase !== "Failed" && phase !== "PartiallyFailed") || hasBackupSucceeded(newest!)) return Infinity;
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
