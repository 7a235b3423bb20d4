/** The timeline as a list, and as marks on a chart. */
import { describeEffect } from "#api/problems/index.ts";
import { type ChartMark, StatusBadge } from "#dashboard/browser/components/index.ts";
import { clock, composition, requestJson, t, useAsyncResult } from "#dashboard/browser/state/index.ts";
import { approximateDuration, type StatusTone, abbreviateDigests } from "#dashboard/model/index.ts";
import { getKey, lookupTable } from "#lib/base/index.ts";
import { hasNotableEnd, type Timeline, type TimelineEntry, timelinePath } from "../api/index.ts";
import { formatRange, type TimeRange, widenRange } from "./model/range.ts";
import type { SelectedRange } from "./range-picker.tsx";
import { formatMinute, formatSecond, TimedList } from "./shared.tsx";

/** Keeps polling, and includes new entries if the range ends in the present. */
export function useTimeline(namespace: string, { range, isOpenEnded, version }: SelectedRange) {
  const path = timelinePath({ namespace, sinceMs: range.sinceMs, untilMs: isOpenEnded ? undefined : range.untilMs });
  return useAsyncResult(`${version} ${path}`, (signal) => requestJson<Timeline>(path, { signal }), 30_000);
}

function periodOf(entry: TimelineEntry): TimeRange {
  const { type, time, endTime } = entry;
  const isOngoing = type === "problem" && endTime === undefined;
  const start = (entry.type === "reboot" && entry.lastSeenTime) || time;
  return { sinceMs: Date.parse(start), untilMs: isOngoing ? clock.now() : Date.parse(endTime ?? time) };
}

/** The cause of a long problem is at its start. */
const linkedMsMax = 3 * 3_600_000;

/** Returns the `range` of the URL that shows an entry. */
export function rangeAround(entry: TimelineEntry): string {
  const { sinceMs, untilMs } = periodOf(entry);
  return formatRange(
    widenRange({ sinceMs, untilMs: Math.min(untilMs, Date.parse(entry.time) + linkedMsMax) }, clock.now()),
  );
}

/** Returns the `entry` of the URL that shows an entry. */
export function entryKeyOf(entry: TimelineEntry): string {
  const what = entry.type === "problem" ? entry.problem.code : entry.type;
  return [entry.time, what, entry.object.kind, entry.object.name].join("_");
}

export const timeOfEntryKey = (key: string): number => Date.parse(key.split("_")[0]!);

export function chartMarksOf(entries: readonly TimelineEntry[]): readonly ChartMark[] {
  return entries
    .filter(({ type }) => type !== "alert" && type !== "gap")
    .map((entry) => {
      const { tone } = describeEntry(entry);
      return { ...periodOf(entry), color: tone === "idle" ? "muted" : `${tone}-mark` };
    });
}

interface TimelineListProps {
  readonly label: string;
  /** Oldest first. The list shows the newest first. */
  readonly entries: readonly TimelineEntry[];
  readonly shownAtFirst: number;
  readonly hrefOf: (entry: TimelineEntry) => string | undefined;
}

export function TimelineList({ entries, hrefOf, ...list }: TimelineListProps) {
  return (
    <TimedList {...list} items={entries.toReversed()} empty={t.nothingHappened}>
      {(entry) => {
        const { tone, effect, text, detail } = describeEntry(entry);
        const { kind, name, namespace } = entry.object;
        const href = hrefOf(entry);
        const time = formatSecond(Date.parse(entry.time));
        const facts = [kind, namespace, entry.count && `${entry.count}×`, describeEnd(entry)];
        return (
          <>
            {href ? <a href={href}>{time}</a> : <span class="muted">{time}</span>}
            <StatusBadge tone={tone}>{labelOf(entry)}</StatusBadge>
            <div>
              <p>
                <strong>{name}</strong> <span class="muted">{facts.filter(Boolean).join(" · ")}</span>
              </p>
              <p>
                {effect && <strong>{effect}</strong>} {text}
              </p>
              {detail && (
                <p class="muted" lang="en">
                  {detail}
                </p>
              )}
            </div>
          </>
        );
      }}
    </TimedList>
  );
}

const labelOf = (entry: TimelineEntry): string =>
  entry.type === "alert" && entry.isResolved ? t.alertResolved : t.entryTypes[entry.type];

/** Returns what the filter searches. */
export function entrySearchText(entry: TimelineEntry): string {
  const { effect, text, detail } = describeEntry(entry);
  return [labelOf(entry), ...Object.values(entry.object), effect, text, detail].join(" ").toLowerCase();
}

function describeEnd(entry: TimelineEntry): string | undefined {
  if (entry.endTime === undefined) return entry.type === "problem" ? t.ongoing : undefined;
  const end = formatMinute(Date.parse(entry.endTime));
  const duration = formatElapsed(entry.time, entry.endTime);
  if (entry.type === "problem") return t.cleared(end, duration);
  return hasNotableEnd(entry) ? `${t.until(end)} (${duration})` : undefined;
}

function formatElapsed(start: string, end: string): string {
  const [count, unit] = approximateDuration(Date.parse(end) - Date.parse(start));
  return `${count}${t.units[unit]}`;
}

interface EntryDescription {
  readonly tone: StatusTone;
  readonly effect?: string | undefined;
  readonly text: string;
  /** From the cluster, and always in English. */
  readonly detail?: string | undefined;
}

function describeEntry(entry: TimelineEntry): EntryDescription {
  switch (entry.type) {
    case "problem": {
      const { problem, recoveryTime } = entry;
      const formatTime = (time: string) => formatMinute(Date.parse(time));
      const { what } = composition.problemCatalog.explain(problem, t.problemTexts);
      return {
        tone: problem.severity === "critical" ? "bad" : "busy",
        effect: describeEffect(problem, formatTime, t.effectTexts),
        text: recoveryTime ? `${what} ${t.recoveredAt(formatTime(recoveryTime))}` : what,
        detail: problem.detail,
      };
    }
    case "crash":
      return {
        tone: "bad",
        text: `${t.containerNamed(entry.container)} ${t.containerExited(entry.exitCode, entry.reason)}`,
        detail: entry.message,
      };
    case "release": {
      const { number, rollbackTo, user, status, message } = entry;
      const facts = [
        t.release(number),
        rollbackTo && t.rollbackOf(rollbackTo),
        entry.workloads?.join(", "),
        user,
        getKey(t.releaseStatuses, status) ?? status,
      ];
      return { tone: releaseTones[status] ?? "idle", text: facts.filter(Boolean).join(" · "), detail: message };
    }
    case "rollout":
      return { tone: "good", text: `#${entry.revision} · ${entry.images.map(abbreviateDigests).join(", ")}` };
    case "reboot": {
      const { time, lastSeenTime: seen, workloads = [] } = entry;
      const effect = seen && t.nodeDowntime(formatSecond(Date.parse(seen)), formatElapsed(seen, time));
      return { tone: "busy", effect, text: t.rebooted(workloads.join(", ")) };
    }
    case "upgrade":
      return { tone: "idle", text: `${entry.from} → ${entry.to}` };
    case "erasure":
      return {
        tone: entry.reason === "diskSpace" ? "busy" : "idle",
        text: t.erasures[entry.reason],
        detail: entry.claim,
      };
    case "alert":
      return { tone: entry.isResolved ? "good" : "busy", text: entry.title, detail: `→ ${entry.receiver}` };
    case "gap":
      return { tone: "idle", text: t.timelineGaps[entry.reason] };
  }
}

const releaseTones = lookupTable<StatusTone>({ Deploying: "busy", Applied: "good", Succeeded: "good", Failed: "bad" });
