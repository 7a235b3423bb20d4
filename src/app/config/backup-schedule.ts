/** `--snapshot-schedule` has the syntax of a CronJob's schedule, in UTC. */
import { nextTime, parseSchedule } from "#api/index.ts";
import { ConfigError } from "./config-error.ts";

/** The parser is in `api`, which the list of flags must not load. So the flag is read as text, and checked here. */
export function checkBackupSchedule(expression: string): void {
  if (nextTimeOrNone(expression, Date.now()) !== undefined) return;
  throw new ConfigError(`--snapshot-schedule ${JSON.stringify(expression)} is no schedule such as "0 */6 * * *"`);
}

/** Undefined if the expression is invalid, or has no further time. */
export function nextTimeOrNone(expression: string, afterMs: number): number | undefined {
  const schedule = parseSchedule(expression);
  return typeof schedule === "string" ? undefined : nextTime(schedule, undefined, afterMs);
}
