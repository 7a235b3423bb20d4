/** The Events in a range. Expired Events are read from the object history. */
import { type KubeList, parseTime } from "#api/index.ts";
import type { Event } from "#api/types/core.v1.ts";
import { Card, EventReason } from "#dashboard/browser/components/index.ts";
import { clock, requestJson, resourceListPath, t, useAsyncResult, withQuery } from "#dashboard/browser/state/index.ts";
import { lastSeenMs, sortedBy, wellKnownResources } from "#dashboard/model/index.ts";
import { planEventLists, type TimeRange } from "./model/range.ts";
import { isPartOf, kindAndName, type MonitoringSubject } from "./model/subject.ts";
import { formatMinute, formatSecond, HistoryPlaceholder, statusCodeOf, TimedList } from "./shared.tsx";

interface EventHistoryProps {
  readonly subject: MonitoringSubject;
  /** Hides the Events of the subject's other workloads. */
  readonly workload: string | undefined;
  readonly range: TimeRange;
}

export function EventHistory({ subject, workload, range }: EventHistoryProps) {
  const { namespace } = subject;
  const path = resourceListPath(wellKnownResources.events, {
    namespace,
    fieldSelector: namespace ? "" : "involvedObject.kind=Node",
  });
  const { value, error } = useAsyncResult(path, (signal) => readEvents(path, range, signal));
  if (value === undefined)
    return (
      <Card title={t.events}>
        <HistoryPlaceholder error={error} />
      </Card>
    );
  const shown = workload ? { ...subject, workloads: [workload] } : subject;
  const events = value.events.filter(({ involvedObject }) => isPartOf(shown, involvedObject));
  return (
    <Card title={t.events} aside={<span class="muted">{workload}</span>}>
      {value.completeSinceMs > range.sinceMs && (
        <p class="card-foot">{t.eventsIncomplete(formatMinute(value.completeSinceMs))}</p>
      )}
      <TimedList label={t.events} items={events} shownAtFirst={10} empty={t.noEvents}>
        {(event) => (
          <>
            <span class="muted">{formatSecond(firstSeenMs(event))}</span>
            <EventReason event={event} />
            <div>
              <p lang="en">{event.message}</p>
              <p class="muted">
                {kindAndName(event.involvedObject)}
                {lastSeenMs(event) > firstSeenMs(event) && ` · ${t.lastSeen}: ${formatSecond(lastSeenMs(event))}`}
              </p>
            </div>
          </>
        )}
      </TimedList>
    </Card>
  );
}

const firstSeenMs = (event: Event) => parseTime(event.firstTimestamp ?? event.eventTime) ?? lastSeenMs(event);

/** Returns the newest Event first. */
async function readEvents(path: string, range: TimeRange, signal: AbortSignal) {
  const { sinceMs, timesMs } = planEventLists(range);
  const listAt = async (ms: number) => {
    // The browser's clock may be slightly ahead of the server's.
    const at = ms < clock.now() - 60_000 ? new Date(ms).toISOString() : "";
    try {
      return (await requestJson<KubeList<Event>>(withQuery(path, { at, pretty: "false" }), { signal })).items;
    } catch (error) {
      // The object history is turned off, or does not cover that time.
      if (at && [410, 503].includes(statusCodeOf(error)!)) return undefined;
      throw error;
    }
  };
  const lists = await Promise.all(timesMs.map(listAt));
  const latest = new Map(lists.flatMap((list) => list ?? []).map((event) => [event.metadata.uid, event]));
  const events = [...latest.values()].filter(
    (event) => firstSeenMs(event) < range.untilMs && lastSeenMs(event) >= range.sinceMs,
  );
  return {
    events: sortedBy(events, firstSeenMs, true),
    completeSinceMs: timesMs[lists.lastIndexOf(undefined)] ?? sinceMs,
  };
}
