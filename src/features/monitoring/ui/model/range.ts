/** The time range in the URL. */
export interface TimeRange {
  readonly sinceMs: number;
  readonly untilMs: number;
}

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const weekMs = 7 * 24 * hourMs;

export const presetHours = [1, 6, 24, 7 * 24];

/** Parses `6h` or `START/END`. Anything else means `defaultHours`. `hours` is absent for a fixed range. */
export function parseRange(text: string, nowMs: number, defaultHours: number): TimeRange & { readonly hours?: number } {
  const [sinceMs = NaN, untilMs = NaN] = text.split("/").map(Date.parse);
  if (sinceMs >= 0 && sinceMs < untilMs) return { sinceMs: Math.max(sinceMs, untilMs - weekMs), untilMs };
  const hours = presetHours.find((each) => text === `${each}h`) ?? defaultHours;
  return { sinceMs: nowMs - hours * hourMs, untilMs: nowMs, hours };
}

/** Widens the range to whole minutes. */
export const formatRange = ({ sinceMs, untilMs }: TimeRange): string =>
  [Math.floor(sinceMs / minuteMs), Math.ceil(untilMs / minuteMs)]
    .map((minutes) => `${new Date(minutes * minuteMs).toISOString().slice(0, 16)}Z`)
    .join("/");

/** Adds a margin on both sides, but none in the future. The default includes what led up to a problem. */
export const widenRange = ({ sinceMs, untilMs }: TimeRange, nowMs: number, marginMs = 5 * minuteMs): TimeRange => ({
  sinceMs: sinceMs - marginMs,
  untilMs: Math.max(untilMs, Math.min(untilMs + marginMs, nowMs)),
});

/** An Event expires an hour after its last change, so lists this far apart miss none. */
const eventListIntervalMs = 55 * minuteMs;
const eventListsMax = 7;

/** Returns the times at which to list Events, and since when those lists cover the range. The last time may be in the future. */
export function planEventLists(range: TimeRange) {
  const sinceMs = Math.max(range.sinceMs, range.untilMs - eventListsMax * eventListIntervalMs);
  const length = Math.ceil((range.untilMs - sinceMs) / eventListIntervalMs);
  return { sinceMs, timesMs: Array.from({ length }, (_, index) => sinceMs + (index + 1) * eventListIntervalMs) };
}
