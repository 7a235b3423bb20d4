/** The Monitoring tab: the metrics, timeline, logs and Events of one time range. */
import { useMemo } from "preact/hooks";
import { nodeDownCodes } from "#api/problems/index.ts";
import { Card } from "#dashboard/browser/components/index.ts";
import { requestJson, route, t, useAsyncResult } from "#dashboard/browser/state/index.ts";
import { formatRoute } from "#dashboard/model/index.ts";
import { type MetricsHistory, metricsHistoryPath, type TimelineEntry } from "../api/index.ts";
import { MetricCharts } from "./charts.tsx";
import { EventHistory } from "./events.tsx";
import { LogHistory } from "./logs.tsx";
import { isPartOf, type MonitoringSubject, workloadOf } from "./model/subject.ts";
import { RangePicker, useSelectedRange } from "./range-picker.tsx";
import { HistoryPlaceholder, statusCodeOf, UnavailableNodes } from "./shared.tsx";
import { chartMarksOf, rangeAround, TimelineList, useTimeline } from "./timeline.tsx";

export function Monitoring({ subject }: { readonly subject: MonitoringSubject }) {
  const { namespace, workloads, others } = subject;
  const selected = useSelectedRange(24);
  const { range, version } = selected;
  const objects = [...workloads, ...others.filter((each) => !each.startsWith("Service/"))];
  const path = metricsHistoryPath({ namespace, ...range, objects, sum: true });
  const metrics = useAsyncResult(`${version} ${path}`, (signal) => requestJson<MetricsHistory>(path, { signal }));
  const timeline = useTimeline(namespace, selected);
  const entries = useMemo(
    () => timeline.value?.entries.filter((entry) => concerns(entry, subject)),
    [timeline.value, path],
  );
  const marks = useMemo(() => chartMarksOf(entries ?? []), [entries]);
  const hrefOf = (entry: TimelineEntry) =>
    formatRoute({ ...route.value, range: rangeAround(entry), workload: workloadOf(subject, entry.object), filter: "" });
  if ([403, 404].includes(statusCodeOf(metrics.error)!) && !entries)
    return <HistoryPlaceholder error={metrics.error} />;
  return (
    <>
      <div class="actions">
        <RangePicker {...selected} />
        <span class="muted">{t.rangeHint}</span>
      </div>
      <UnavailableNodes nodes={metrics.value?.unavailable ?? []} />
      {metrics.value ? (
        <MetricCharts history={metrics.value} range={range} marks={marks} />
      ) : (
        <HistoryPlaceholder error={metrics.error} />
      )}
      <Card title={t.timeline}>
        {timeline.value?.isRestricted && <p class="card-foot">{t.timelineRestricted}</p>}
        {entries ? (
          <TimelineList label={t.timeline} entries={entries} shownAtFirst={8} hrefOf={hrefOf} />
        ) : (
          <HistoryPlaceholder error={timeline.error} />
        )}
      </Card>
      {workloads.length > 0 && (
        <LogHistory
          key={`logs ${version}`}
          subject={subject}
          range={range}
          entries={entries ?? []}
          startsAtEnd={selected.hours !== undefined}
        />
      )}
      <EventHistory key={`events ${version}`} subject={subject} range={range} />
    </>
  );
}

/** The outage of any node may concern an application, because its pods may have run there at the time. */
function concerns(entry: TimelineEntry, subject: MonitoringSubject): boolean {
  if (entry.type === "gap" || isPartOf(subject, entry.object)) return true;
  const problem = entry.type === "problem" ? entry.problem : undefined;
  if (subject.namespace === "") return isPartOf(subject, { kind: "Node", name: problem?.effect?.node?.name });
  return entry.type === "reboot" || entry.type === "upgrade" || nodeDownCodes.some((code) => code === problem?.code);
}
