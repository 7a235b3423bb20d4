/** Parses `--snapshot-schedule`, which uses CronJob schedule syntax in UTC. */
import { nextScheduleTimeMs, parseSchedule } from "#api/index.ts";
import { ConfigError } from "../config-error.ts";

export const noSchedule = "off";

/**
 * Validates the schedule. This is not done by the flag itself, because the parser is in `api`, which the flag list must
 * not load.
 */
export function checkSnapshotSchedule(expression: string): void {
  if (expression === noSchedule || tryNextScheduledMs(expression, Date.now()) !== undefined) return;
  throw new ConfigError(
    `--snapshot-schedule ${JSON.stringify(expression)} is not a schedule such as "0 */6 * * *", or "off"`,
  );
}

/** Returns the next scheduled time, or `Number.MAX_SAFE_INTEGER` if there is none. */
export const nextScheduledMs = (expression: string, afterMs: number): number =>
  tryNextScheduledMs(expression, afterMs) ?? Number.MAX_SAFE_INTEGER;

/** Returns undefined if the expression is invalid or never fires again. */
export function tryNextScheduledMs(expression: string, afterMs: number): number | undefined {
  const schedule = parseSchedule(withoutCrontabSpellings(expression));
  return typeof schedule === "string" ? undefined : nextScheduleTimeMs(schedule, undefined, afterMs);
}

/** Normalizes spellings that crontab accepts but CronJobs do not: 7 for Sunday, and full day and month names. */
function withoutCrontabSpellings(expression: string): string {
  const fields = expression.trim().split(/\s+/);
  if (fields.length !== 5) return expression;
  const weekdays = fields.pop()!.split(",").map(withSundayAsZero).join();
  return [...fields, weekdays].join(" ").replaceAll(/(?<![\w@=/])([a-z]{3})[a-z]+/gi, "$1");
}

/** `5-7` becomes `5,6,0`. */
function withSundayAsZero(item: string): string {
  const [isSunday, first = "7", step = "1"] = /^(?:([0-7])-)?7(?:\/([1-9]))?$/.exec(item) ?? [];
  if (isSunday === undefined) return item;
  const days: number[] = [];
  for (let day = Number(first); day <= 7; day += Number(step)) days.push(day % 7);
  return days.join();
}
