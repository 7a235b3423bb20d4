/** The logs in a range, including those of deleted pods, one page at a time. */
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { Button, Card, FilterInput, LogText, Select } from "#dashboard/browser/components/index.ts";
import { clock, language, replaceRoute, route, t, useAsyncResult } from "#dashboard/browser/state/index.ts";
import { logSourceLabels, printableLogText } from "#dashboard/model/index.ts";
import { sleep } from "#lib/base/index.ts";
import { logHistoryPath, type LogHistoryQuery, type TimelineEntry } from "../api/index.ts";
import { pageLines, patternOf, readPage } from "./log-pages.ts";
import { collapseRepeats, sourceOf, type TimedRecord } from "./model/log-rows.ts";
import type { TimeRange } from "./model/range.ts";
import { kindAndName, type MonitoringSubject } from "./model/subject.ts";
import { formatSecond, HistoryPlaceholder, UnavailableNodes } from "./shared.tsx";

const typingPauseMs = 300;
/** The time of a timeline entry is only this close to the lines that explain it. */
const focusMarginMs = 2000;

interface LogHistoryProps {
  readonly subject: MonitoringSubject;
  readonly range: TimeRange;
  readonly startsAtEnd: boolean;
  /** The logs open at this time. */
  readonly focusMs: number | undefined;
  /** The subject's timeline, oldest first. */
  readonly entries: readonly TimelineEntry[];
}

export function LogHistory({
  subject: { namespace, workloads },
  range,
  startsAtEnd,
  focusMs,
  entries,
}: LogHistoryProps) {
  const { filter } = route.value;
  const workload = workloads.find((each) => each === route.value.workload) ?? "";
  const objects = workload ? [workload] : workloads;
  const crash = entries.find(
    ({ type, time, object }) =>
      type === "crash" && Date.parse(time) >= range.sinceMs && objects.includes(kindAndName(object)),
  );
  const positions = ["firstLines", "lastLines", ...(crash ? (["firstCrash"] as const) : [])] as const;
  const [{ position, visit }, setPosition] = useState({ position: startsAtEnd ? "lastLines" : "firstLines", visit: 0 });
  const query = {
    sinceMs: range.sinceMs,
    // The time of a crash is rounded down to a second.
    untilMs: position === "firstCrash" && crash ? Date.parse(crash.time) + 1000 : range.untilMs,
    namespace,
    objects,
    grep: filter ? patternOf(filter) : undefined,
    tailLines: position === "firstLines" ? undefined : pageLines,
  };
  const isFocused = focusMs !== undefined && visit === 0 && !filter;
  const options = ["", ...workloads].map((each) => [each, each.split("/")[1] ?? t.allServices] as const);
  return (
    <Card title={t.tabs.logs}>
      <div class="actions">
        <FilterInput label={t.searchLogs} hint={t.logSearchHint} />
        {workloads.length > 1 && (
          <Select
            label={t.services}
            value={workload}
            options={options}
            onChange={(chosen) => replaceRoute({ workload: chosen })}
          />
        )}
        {positions.map((each) => (
          <Button
            isPressed={each === position && !isFocused}
            onClick={() => setPosition({ position: each, visit: visit + 1 })}
          >
            {t[each]}
          </Button>
        ))}
      </div>
      <LogPages
        key={`${visit} ${logHistoryPath(query)}`}
        first={query}
        focusMs={isFocused ? focusMs : undefined}
        filter={filter}
      />
    </Card>
  );
}

interface LogPagesProps {
  readonly first: LogHistoryQuery & TimeRange;
  readonly focusMs: number | undefined;
  readonly filter: string;
}

function LogPages({ first, focusMs, filter }: LogPagesProps) {
  const [query, setQuery] = useState(first);
  const isTail = query.tailLines !== undefined;
  const { value: page, error } = useAsyncResult(logHistoryPath(query), async (signal) => {
    if (query.grep) await sleep(clock, typingPauseMs);
    return readPage(query, signal);
  });
  const lines = useMemo(() => page && <LogRecords records={page.records} filter={filter} />, [page]);
  const scroller = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const element = scroller.current;
    if (!element || !page) return;
    if (focusMs && !isTail && page.isFull && Date.parse(page.records.at(-1)!.time) < focusMs)
      return setQuery({ ...query, untilMs: focusMs + focusMarginMs, tailLines: pageLines });
    const rows = [...element.querySelectorAll<HTMLElement>("[data-time]")];
    // The lines before the first failure usually explain it.
    const target = focusMs
      ? rows.findLast(({ dataset }) => Date.parse(dataset["time"]!) < focusMs + focusMarginMs)
      : rows.find((row) => row.matches(".bad"));
    element.scrollTop = isTail ? element.scrollHeight : (target?.offsetTop ?? 0) - 0.75 * element.clientHeight;
  }, [page]);
  if (page === undefined) return <HistoryPlaceholder error={error} />;
  const turnPage = () => {
    const timesMs = page.records.filter(({ type }) => type === "line").map(({ time }) => Date.parse(time));
    const edgeMs = timesMs.at(isTail ? 0 : -1) ?? Date.parse(page.records.at(isTail ? 0 : -1)!.time);
    // Pages overlap by a millisecond, unless that would repeat the whole page.
    setQuery(
      isTail
        ? { ...query, untilMs: Math.min(edgeMs + 1, query.untilMs - 1) }
        : { ...query, sinceMs: Math.max(edgeMs, query.sinceMs + 1) },
    );
  };
  const more = page.isFull && <Button onClick={turnPage}>{isTail ? t.earlierLines : t.laterLines}</Button>;
  return (
    <>
      <UnavailableNodes nodes={page.unavailable} />
      <div ref={scroller} class="log-history" role="log" aria-live="off" aria-label={t.tabs.logs} tabIndex={0}>
        {isTail && more}
        {page.records.length === 0 ? <span class="muted">{t.nothingFound}</span> : lines}
        {!isTail && more}
      </div>
    </>
  );
}

function LogRecords({ records, filter }: { readonly records: readonly TimedRecord[]; readonly filter: string }) {
  const rows = collapseRepeats(records);
  const objects = [...new Set(records.map(({ object }) => object))].sort();
  const labels = logSourceLabels(records.filter(({ type }) => type !== "gap").map(sourceOf));
  const dates = rows.map(({ record }) => new Date(record.time));
  return (
    <>
      {rows.map(({ record, count, lastTime }, index) => {
        const source = sourceOf(record);
        const date = dates[index]!;
        const { text, tone } = describeRecord(record);
        return (
          <>
            {date.toDateString() !== dates[index - 1]?.toDateString() && (
              <p>
                <strong>{date.toLocaleDateString(language.peek(), { dateStyle: "full" })}</strong>
              </p>
            )}
            <p class={tone} data-time={record.time}>
              <span class="muted">{date.toTimeString().slice(0, 8)} </span>
              <LogText
                source={source}
                label={labels.get(source) ?? source}
                colorIndex={objects.indexOf(record.object)}
                text={text}
                filter={filter}
              />
              {count > 1 && <span class="muted">{` (${count}×, ${t.until(formatSecond(Date.parse(lastTime)))})`}</span>}
            </p>
          </>
        );
      })}
    </>
  );
}

function describeRecord(record: TimedRecord): { readonly text: string; readonly tone?: string } {
  switch (record.type) {
    case "line":
      return { text: printableLogText(record.text) };
    case "exit":
      if (record.reason === "Unknown") return { text: t.stoppedWithoutStatus, tone: "busy" };
      return { text: t.containerExited(record.exitCode, record.reason), tone: record.exitCode === 0 ? "idle" : "bad" };
    case "gap":
      return { text: t.logGap(record.node, formatSecond(Date.parse(record.endTime)), record.reason), tone: "busy" };
  }
}
