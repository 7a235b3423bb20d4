/** The Monitoring tab: the metrics, timeline, logs and Events of one time range. */
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { nodeDownCodes } from "#api/problems/index.ts";
import { Card } from "#dashboard/browser/components/index.ts";
import { requestJson, route, t, useAsyncResult } from "#dashboard/browser/state/index.ts";
import { formatRoute } from "#dashboard/model/index.ts";
import { type MetricsHistory, metricsHistoryPath, type TimelineEntry } from "../api/index.ts";
import { MetricCharts } from "./charts.tsx";
import { EventHistory } from "./events.tsx";
import { FailedRequests } from "./failed-requests.tsx";
import { LogHistory } from "./logs.tsx";
import { isPartOf, type MonitoringSubject, workloadOf } from "./model/subject.ts";
import { RangePicker, useSelectedRange } from "./range-picker.tsx";
import { HistoryPlaceholder, statusCodeOf, UnavailableNodes } from "./shared.tsx";
import { chartMarksOf, entryKeyOf, rangeAround, TimelineList, timeOfEntryKey, useTimeline } from "./timeline.tsx";

export function Monitoring({ subject }: { readonly subject: MonitoringSubject }) {
  const { namespace, workloads, others } = subject;
  const selected = useSelectedRange(24);
  const { range, version } = selected;
  const objects = [...workloads, ...others.filter((each) => !each.startsWith("Service/"))];
  const routes = others.filter((each) => /^(Ingress|HTTPRoute|GRPCRoute)\//.test(each));
  const path = metricsHistoryPath({ namespace, ...range, objects, sum: true });
  const metrics = useAsyncResult(`${version} ${path}`, (signal) => requestJson<MetricsHistory>(path, { signal }));
  const timeline = useTimeline(namespace, selected);
  const entries = useMemo(
    () => timeline.value?.entries.filter((entry) => concerns(entry, subject)),
    [timeline.value, path],
  );
  const marks = useMemo(() => chartMarksOf(entries ?? []), [entries]);
  const hrefOf = (entry: TimelineEntry) =>
    formatRoute({
      ...route.value,
      range: rangeAround(entry),
      entry: entryKeyOf(entry),
      workload: workloadOf(subject, entry.object),
      filter: "",
    });
  const { entry: entryKey } = route.value;
  const chosen = entries?.filter((entry) => entryKeyOf(entry) === entryKey) ?? [];
  const workload = workloads.find((each) => each === route.value.workload);
  const top = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (entryKey) top.current?.closest("main")?.scrollTo(0, 0);
  }, [entryKey]);
  if ([403, 404].includes(statusCodeOf(metrics.error)!) && !entries)
    return <HistoryPlaceholder error={metrics.error} />;
  const logs = workloads.length > 0 && (
    <LogHistory
      key={`logs ${version} ${entryKey}`}
      subject={subject}
      range={range}
      entries={entries ?? []}
      startsAtEnd={selected.hours !== undefined}
      focusMs={entryKey ? timeOfEntryKey(entryKey) : undefined}
    />
  );
  return (
    <>
      <div class="actions" ref={top}>
        <RangePicker {...selected} />
        <span class="muted">{t.rangeHint}</span>
      </div>
      {chosen.length > 0 && (
        <Card title={t.selectedEntry}>
          <TimelineList label={t.selectedEntry} entries={chosen} shownAtFirst={3} hrefOf={() => undefined} />
        </Card>
      )}
      {entryKey && logs}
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
      {routes.length > 0 && (
        <FailedRequests key={`requests ${version}`} query={{ namespace, ...range, objects: routes }} />
      )}
      {!entryKey && logs}
      <EventHistory key={`events ${version}`} subject={subject} workload={workload} range={range} />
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
