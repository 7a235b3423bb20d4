import { expect, test } from "bun:test";
import { resolveConfig } from "../config.ts";
import { tryNextScheduledMs } from "./snapshot-schedule.ts";

test("a schedule is in UTC and uses CronJob syntax", () => {
  const afterMs = Date.parse("2026-01-01T01:00:00Z");
  expect(tryNextScheduledMs("0 */6 * * *", afterMs)).toBe(Date.parse("2026-01-01T06:00:00Z"));
  expect(tryNextScheduledMs("@every 90m", afterMs)).toBe(Date.parse("2026-01-01T02:30:00Z"));
});

test.each(["never", "0 0 30 2 *"])("%s is rejected before the node starts", (snapshotSchedule) => {
  expect(() => resolveConfig({ snapshotSchedule })).toThrow("is not a schedule");
});

test.each(["0 3 * * 7", "0 3 * * 5-7", "0 3 * * 1-7/3", "0 3 * * Sunday", "0 3 * March Monday-Friday", "@weekly"])(
  "the schedule %s follows crontab semantics",
  (expression) => {
    for (let day = 1; day <= 7; day++) {
      const after = new Date(Date.UTC(2026, 0, day, 12));
      expect(tryNextScheduledMs(expression, after.getTime())).toBe(Bun.cron.parse(expression, after)!.getTime());
    }
  },
);
