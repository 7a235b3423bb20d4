import { expect, test } from "bun:test";
import { nextScheduleTimeMs } from "./schedule-times.ts";
import { parseSchedule } from "./schedule.ts";

function next(text: string, after: string, timeZone?: string): string {
  const schedule = parseSchedule(text);
  if (typeof schedule === "string") return schedule;
  const at = nextScheduleTimeMs(schedule, timeZone, Date.parse(after));
  return at === undefined ? "never" : new Date(at).toISOString().slice(0, 16);
}

test.each([
  ["*/15 * * * *", "2026-07-09T14:45:30Z", "2026-07-09T15:00"],
  ["0 0 1 * *", "2026-12-01T00:00:00Z", "2027-01-01T00:00"],
  ["30 8 * * mon-fri", "2026-12-18T09:00:00Z", "2026-12-21T08:30"],
  // If both day of month and day of week are given, either may match.
  ["0 0 13 * fri", "2026-12-14T00:00:00Z", "2026-12-18T00:00"],
  ["0 0 */2 * fri", "2026-12-18T00:00:00Z", "2026-12-19T00:00"],
  ["@weekly", "2026-12-17T00:00:00Z", "2026-12-20T00:00"],
  ["@every 90s", "2026-12-17T00:00:10Z", "2026-12-17T00:01"],
  ["0 0 30 2 *", "2026-12-17T00:00:00Z", "never"],
  ["0 0 29 2 *", "2026-12-17T00:00:00Z", "2028-02-29T00:00"],
  ["5/20 0 * * *", "2026-12-17T00:05:00Z", "2026-12-17T00:25"],
  ["60 * * * *", "2026-12-17T00:00:00Z", "end of range (60) above maximum (59): 60"],
])("computes the next run of %s after %s", (text, after, expected) => expect(next(text, after)).toBe(expected));

test.each([
  ["0 9 * * *", "2026-07-01T00:00:00Z", "Asia/Kolkata", "2026-07-01T03:30"],
  // In New York, 02:30 is skipped on 8 March 2026, and 01:30 occurs twice on 1 November.
  ["30 2 * * *", "2026-03-08T04:00:00Z", "America/New_York", "2026-03-09T06:30"],
  ["30 1 * * *", "2026-11-01T04:00:00Z", "America/New_York", "2026-11-01T05:30"],
  ["30 1 * * *", "2026-11-01T05:30:00Z", "America/New_York", "2026-11-01T06:30"],
  ["0 0 * * *", "2026-12-17T12:00:00Z", "Pacific/Auckland", "2026-12-18T11:00"],
  // Daylight saving time starts during the skipped months.
  ["0 0 1 4 *", "2026-03-01T00:00:00Z", "Europe/Berlin", "2026-03-31T22:00"],
  ["59 23 30 11 *", "2026-09-30T21:59:00Z", "America/New_York", "2026-12-01T04:59"],
])("computes the next run of %s after %s in the time zone %s", (text, after, zone, expected) =>
  expect(next(text, after, zone)).toBe(expected),
);

test.each(["0 0 * constructor *", "0 0 * * __proto__", "0 0 * __proto__-constructor *"])(
  "rejects an Object.prototype property as a month or day name: %s",
  (schedule) => expect(parseSchedule(schedule)).toStartWith("failed to parse int from "),
);
