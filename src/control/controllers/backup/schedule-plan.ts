/** What a BackupSchedule does next: which backup it makes, which it verifies, and which it discards. Pure. */
import {
  type Backup,
  type BackupSchedule,
  type BackupScheduleStatus,
  endedBackups,
  formatTime,
  hasBackupEnded,
  isVerificationPending,
  newestCopies,
  nextTime,
  parseSchedule,
  parseTime,
  type Retention,
  timeOfBackup,
} from "#api/index.ts";

export interface ScheduleFacts {
  readonly schedule: BackupSchedule;
  /** `backups` has those that the schedule has made. */
  readonly backups: readonly Backup[];
  /** These volumes exist. The newest copy of each is kept, whatever the policy says. */
  readonly volumeNames: ReadonlySet<string>;
  /** A restore reads these backups. */
  readonly inUse: ReadonlySet<string>;
  readonly nowMs: number;
}

export interface SchedulePlan {
  readonly status: BackupScheduleStatus;
  readonly isDue: boolean;
  readonly verify?: Backup | undefined;
  readonly discard: readonly Backup[];
}

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;
/** After a failure, the next attempt comes this much later, unless the schedule has an earlier time. */
const retryMs = { Failed: 15 * minuteMs, PartiallyFailed: 60 * minuteMs };
/** A backup is late after this time, or after twice the time that the last one has taken. */
const lateMsMin = 10 * minuteMs;
const firstBackupMsMax = dayMs;

export function planSchedule(facts: ScheduleFacts): SchedulePlan {
  const { schedule, backups, nowMs } = facts;
  const { spec, status: before = {} } = schedule;
  const parsed = parseSchedule(spec.schedule);
  const after = (ms: number) => (typeof parsed === "string" ? undefined : nextTime(parsed, undefined, ms));
  const message = typeof parsed === "string" ? parsed : after(nowMs) === undefined ? "it is never due" : undefined;
  const ended = endedBackups(backups);
  const success = ended.find(({ status }) => status!.phase === "Completed");
  const verified = ended.flatMap(({ status }) =>
    status!.verification && !status!.verification.error ? [status!.verification.time] : [],
  );
  const known = {
    message,
    lastScheduleTime: before.lastScheduleTime,
    lastSuccessTime: latest([before.lastSuccessTime, success && timeOfBackup(success)]),
    lastVerificationTime: latest([before.lastVerificationTime, ...verified]),
  };
  if (message !== undefined || spec.suspend) return { status: known, isDue: false, discard: [] };

  const running = backups.find((each) => !hasBackupEnded(each) && !each.spec.discard);
  const lastMs = parseTime(latest([before.lastScheduleTime, ...backups.map(timeOfBackup)]));
  // A time in the future comes from a clock that was wrong.
  const regularMs = lastMs === undefined || lastMs > nowMs + minuteMs ? nowMs : after(lastMs)!;
  const dueMs = Math.min(regularMs, retryTimeOf(ended[0]));
  const isDue = running === undefined && dueMs <= nowMs;
  const status = {
    ...known,
    ...(isDue && { lastScheduleTime: formatTime(nowMs) }),
    nextTime: formatTime(dueMs > nowMs ? dueMs : after(nowMs)!),
    lateTime: formatTime(
      known.lastSuccessTime === undefined
        ? parseTime(schedule.metadata.creationTimestamp)! + firstBackupMsMax
        : after(parseTime(known.lastSuccessTime)!)! + Math.max(lateMsMin, 2 * durationOf(success)),
    ),
  };

  const newest = ended.find((each) => each.status!.phase !== "Failed");
  const isVerificationDue = nowMs - (parseTime(known.lastVerificationTime) ?? 0) >= (spec.verifyEveryDays ?? 7) * dayMs;
  const verify =
    isVerificationDue && !ended.some(isVerificationPending) && !newest?.status!.verification ? newest : undefined;
  return { status, isDue, verify, discard: expiredOf(ended, facts) };
}

function retryTimeOf(newest: Backup | undefined): number {
  const { phase, completionTime } = newest?.status ?? {};
  return phase === "Failed" || phase === "PartiallyFailed" ? parseTime(completionTime)! + retryMs[phase] : Infinity;
}

const durationOf = (backup: Backup | undefined): number =>
  (parseTime(backup?.status?.completionTime) ?? 0) - (parseTime(backup?.status?.startTime) ?? 0);

const latest = (times: readonly (string | undefined)[]): string | undefined =>
  times
    .filter((time) => time !== undefined)
    .sort()
    .at(-1);

/** Only a complete backup replaces a complete one. Until the next is made, incomplete ones have the policy among themselves. */
function expiredOf(ended: readonly Backup[], { schedule, volumeNames, inUse }: ScheduleFacts): readonly Backup[] {
  const { keep = {} } = schedule.spec;
  const withPhase = (all: readonly Backup[], phase: string) => all.filter(({ status }) => status!.phase === phase);
  const complete = withPhase(ended, "Completed");
  const sinceComplete = complete.length === 0 ? ended : ended.slice(0, ended.indexOf(complete[0]!));
  const kept = new Set([
    ...retained(complete, keep),
    ...retained(withPhase(sinceComplete, "PartiallyFailed"), keep),
    ...withPhase(sinceComplete, "Failed").slice(0, 1),
    ...[...newestCopies(ended)].flatMap(([name, { backup }]) => (volumeNames.has(name) ? [backup] : [])),
  ]);
  return ended.filter((each) => !kept.has(each) && !inUse.has(each.metadata.name!) && !isVerificationPending(each));
}

/** The rules are those of `restic forget`, in UTC. `backups` begins with the newest. */
function retained(
  backups: readonly Backup[],
  { last = 3, daily = 7, weekly = 4, monthly = 6 }: Retention,
): readonly Backup[] {
  const newestOfEach = (count: number, periodOf: (time: string) => string | number) =>
    Array.from(Map.groupBy(backups, (each) => periodOf(timeOfBackup(each))).values(), ([first]) => first!).slice(
      0,
      count,
    );
  // The first day of 1970 was a Thursday, and a week begins on Monday.
  const weekOf = (time: string) => Math.floor((parseTime(time)! / dayMs + 3) / 7);
  return [
    ...backups.slice(0, last),
    ...newestOfEach(daily, (time) => time.slice(0, "2026-12-26".length)),
    ...newestOfEach(weekly, weekOf),
    ...newestOfEach(monthly, (time) => time.slice(0, "2026-12".length)),
  ];
}
