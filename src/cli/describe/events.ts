import { formatHumanDuration } from "#api/index.ts";
import type { Event } from "#api/types/core.v1.ts";
import type { DescribeLine } from "./text.ts";

/** Returns the time of the Event's last occurrence. */
export function eventTimeMs(event: Event): number {
  const { series, lastTimestamp, eventTime, metadata } = event;
  return Date.parse(series?.lastObservedTime ?? lastTimestamp ?? eventTime ?? metadata.creationTimestamp ?? "") || 0;
}

export function describeEventsSection(events: readonly Event[], nowMs: number): DescribeLine {
  const rows = events
    .toSorted((a, b) => eventTimeMs(a) - eventTimeMs(b))
    .map((event) => [
      event.type ?? "",
      event.reason ?? "",
      ageOf(event, nowMs),
      event.source?.component || event.reportingComponent || "",
      (event.message ?? "").trim(),
    ]);
  return ["Events", { type: "table", head: ["TYPE", "REASON", "AGE", "FROM", "MESSAGE"], rows }];
}

/** Returns a text such as `5s` or `1s (x3 over 2m)`. */
function ageOf(event: Event, nowMs: number): string {
  const age = formatHumanDuration(nowMs - eventTimeMs(event));
  const count = event.series?.count ?? event.count ?? 1;
  if (count < 2) return age;
  const first = Date.parse(event.firstTimestamp ?? event.metadata.creationTimestamp ?? "");
  return `${age} (x${count} over ${formatHumanDuration(nowMs - first)})`;
}
