/**
 * Computes when a schedule is due, in its own time zone. As upstream, a local time that daylight saving skips has no
 * run, and a repeated local time has two. `Bun.cron.parse` and croner do the opposite. The dashboard runs this module
 * too, and not every browser has `Temporal`.
 */
import { Cache } from "#lib/cache/index.ts";
import type { Schedule } from "./schedule.ts";

type CalendarSchedule = Extract<Schedule, { type: "calendar" }>;

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;
/** A schedule that is not due within this many years, e.g. on February 30, is never due. */
const searchYears = 5;

/** Returns the first time after `afterMs` (ms since the epoch), or undefined if there is none. */
export function nextScheduleTimeMs(
  schedule: Schedule,
  timeZone: string | undefined,
  afterMs: number,
): number | undefined {
  if (schedule.type === "every") return Math.floor(afterMs / 1_000) * 1_000 + schedule.periodMs;
  const wall = wallClock(schedule.timeZone ?? timeZone ?? "UTC");
  const endMs = afterMs + searchYears * 366 * dayMs;
  let timeMs = Math.floor(afterMs / minuteMs) * minuteMs + minuteMs;
  while (timeMs < endMs) {
    const at = wall(timeMs);
    const hour = at.getUTCHours();
    const minute = at.getUTCMinutes();
    const nextHourMs = (60 - minute) * minuteMs;
    // Skips only to the last hour of the day, because clocks may change before midnight.
    if (!isDayOf(schedule, at))
      timeMs += nextHourMs + Math.max(0, 22 - hour) * hourMs + skippedDays(schedule, at) * dayMs;
    else if (!schedule.hours.has(hour)) timeMs += nextHourMs;
    else if (!schedule.minutes.has(minute)) timeMs += minuteMs;
    else return timeMs;
  }
  return undefined;
}

/** Formats a time as RFC 3339 with the zone's offset, such as `2026-06-01T00:00:00+09:00`. */
export function formatLocalTime(timeMs: number, timeZone = "UTC"): string {
  const wholeMinuteMs = timeMs - (timeMs % minuteMs);
  const offsetMs = wallClock(timeZone)(wholeMinuteMs).getTime() - wholeMinuteMs;
  const local = new Date(timeMs + offsetMs).toISOString().slice(0, 19);
  if (offsetMs === 0) return `${local}Z`;
  return `${local}${offsetMs < 0 ? "-" : "+"}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`;
}

/**
 * Returns how many whole days to skip in a month without runs. The last day is not skipped, because clocks may change
 * before it ends.
 */
function skippedDays({ months }: CalendarSchedule, at: Date): number {
  if (months.has(at.getUTCMonth() + 1)) return 0;
  const daysOfMonth = new Date(Date.UTC(at.getUTCFullYear(), at.getUTCMonth() + 1, 0)).getUTCDate();
  return Math.max(0, daysOfMonth - at.getUTCDate() - 1);
}

function isDayOf(schedule: CalendarSchedule, at: Date): boolean {
  if (!schedule.months.has(at.getUTCMonth() + 1)) return false;
  const isDay = schedule.days.has(at.getUTCDate());
  const isWeekday = schedule.weekdays.has(at.getUTCDay());
  return schedule.isEitherDay ? isDay || isWeekday : isDay && isWeekday;
}

/** Formatters are slow to create, and their memory is in ICU, outside the JavaScript heap. */
const formats = new Cache<string, Intl.DateTimeFormat>({
  name: "time-zones",
  bytesMax: 8 * 1024 * 1024,
  ageMs: 60 * 60_000,
  bytesOf: () => 32 * 1024,
});

/** Returns a function that makes a Date whose UTC fields are the local time of `timeZone`. */
function wallClock(timeZone: string): (timeMs: number) => Date {
  if (timeZone === "UTC") return (timeMs) => new Date(timeMs);
  let format = formats.get(timeZone);
  if (!format) {
    const numeric = { year: "numeric", month: "numeric", day: "numeric", hour: "numeric", minute: "numeric" } as const;
    format = new Intl.DateTimeFormat("en-US", { timeZone, hourCycle: "h23", ...numeric });
    formats.set(timeZone, format);
  }
  return (timeMs) => {
    const parts = Object.fromEntries(format.formatToParts(timeMs).map(({ type, value }) => [type, Number(value)]));
    return new Date(Date.UTC(parts["year"]!, parts["month"]! - 1, parts["day"], parts["hour"], parts["minute"]));
  };
}
