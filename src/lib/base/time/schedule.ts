/**
 * Backup scheduling rules: when a backup is due, when it is late, and which old backups are retained. Used by both
 * scheduled store snapshots and BackupSchedules. All times are milliseconds since the epoch.
 */

/** Returns the first scheduled time after `ms`. */
type NextAfter = (ms: number) => number;

/**
 * Returns when the next run is due. The result lies in the past if a scheduled time was missed, so any number of missed
 * times cause one run. A retry never delays a scheduled run.
 */
export function dueAtMs(
  nextAfter: NextAfter,
  { lastMs, retryAtMs = Infinity }: { readonly lastMs: number; readonly retryAtMs?: number },
): number {
  return Math.min(nextAfter(lastMs), retryAtMs);
}

/** Returns when a run that was due at `dueMs` counts as late: after `graceMs`, or twice the duration of the last run. */
export function overdueAtMs(
  dueMs: number,
  { graceMs, lastDurationMs = 0 }: { readonly graceMs: number; readonly lastDurationMs?: number },
): number {
  return dueMs + Math.max(graceMs, 2 * lastDurationMs);
}

export interface RetentionPolicy<T> {
  /** Retains this many of the newest backups. */
  readonly last: number;
  /** Also retains the newest backup of each of the last days, weeks and months that have one, in UTC. */
  readonly calendar?: {
    readonly daily: number;
    readonly weekly: number;
    readonly monthly: number;
    readonly timeMsOf: (backup: T) => number;
  };
}

const dayMs = 24 * 3_600_000;
const dayOf = (ms: number): number => Math.floor(ms / dayMs);
/** The first day of 1970 was a Thursday, and a week begins on Monday. */
const weekOf = (ms: number): number => Math.floor((dayOf(ms) + 3) / 7);
const monthOf = (ms: number): number => new Date(ms).getUTCFullYear() * 12 + new Date(ms).getUTCMonth();

/**
 * Returns the backups that the policy retains.
 *
 * @see https://restic.readthedocs.io/en/stable/060_forget.html#removing-snapshots-according-to-a-policy
 */
export function applyRetentionPolicy<T>(
  newestFirst: readonly T[],
  { last, calendar }: RetentionPolicy<T>,
): ReadonlySet<T> {
  const newest = newestFirst.slice(0, last);
  if (calendar === undefined) return new Set(newest);
  const newestOfEach = (periodOf: (ms: number) => number, count: number): readonly T[] => {
    const periods = Map.groupBy(newestFirst, (backup) => periodOf(calendar.timeMsOf(backup)));
    return Array.from(periods.values(), ([first]) => first).slice(0, count);
  };
  return new Set([
    ...newest,
    ...newestOfEach(dayOf, calendar.daily),
    ...newestOfEach(weekOf, calendar.weekly),
    ...newestOfEach(monthOf, calendar.monthly),
  ]);
}
