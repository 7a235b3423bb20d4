import { parseDuration } from "#lib/base/index.ts";
import { UsageError } from "../errors.ts";

/** Like `tryParsePastTime`, but throws UsageError. */
export function parsePastTime(flag: string, text: string, nowMs: number): number {
  const ms = tryParsePastTime(text, nowMs);
  if (ms !== undefined) return ms;
  throw new UsageError(
    `${flag} takes an age such as 10m or 2d, or a time such as 03:00 or 2026-01-02T15:04:05Z, not ${JSON.stringify(text)}`,
  );
}

/**
 * Converts an age (`10m`, `2d`), a date with an optional time, or a clock time (`03:00`) to Unix milliseconds. Times
 * without a zone are local, and a clock time means its latest occurrence.
 */
export function tryParsePastTime(text: string, nowMs: number): number | undefined {
  const agoMs = parseDuration(text.replace(/^(\d+)d/, (_, days: string) => `${24 * Number(days)}h`));
  if (agoMs !== undefined) return agoMs >= 0 ? Math.max(0, nowMs - agoMs) : undefined;
  const [, hours, minutes, seconds = 0] = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/.exec(text) ?? [];
  if (hours !== undefined) {
    const date = new Date(nowMs);
    const todayMs = date.setHours(Number(hours), Number(minutes), Number(seconds), 0);
    return todayMs > nowMs ? date.setDate(date.getDate() - 1) : todayMs;
  }
  if (!/^\d{4}-\d\d-\d\d/.test(text)) return undefined;
  // JavaScript reads a date without a time as UTC.
  const ms = Date.parse(text.includes(":") ? text : `${text}T00:00`);
  return Number.isNaN(ms) ? undefined : ms;
}
