/** What the charts, the logs, the Events and the timeline have in common. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { ApiError } from "#api/index.ts";
import { Button, ErrorNotice, Loading, Notice } from "#dashboard/browser/components/index.ts";
import { language, t } from "#dashboard/browser/state/index.ts";
import type { UnavailableNode } from "../api/index.ts";
import type { TimeRange } from "./model/range.ts";

const toMinutes = { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", hourCycle: "h23" } as const;

export const formatMinute = (ms: number): string => new Date(ms).toLocaleString(language.peek(), toMinutes);

export const formatSecond = (ms: number): string => `${formatMinute(ms)}${new Date(ms).toTimeString().slice(5, 8)}`;

export const formatPeriod = ({ sinceMs, untilMs }: TimeRange): string =>
  new Intl.DateTimeFormat(language.peek(), toMinutes).formatRange(sinceMs, untilMs);

export const statusCodeOf = (error: unknown): number | undefined =>
  error instanceof ApiError ? error.code : undefined;

/** Stands in for a history that has not loaded. A simulated cluster has none, which is not an error. */
export function HistoryPlaceholder({ error }: { readonly error: unknown }) {
  if (error === undefined) return <Loading />;
  if (statusCodeOf(error) === 404) return <Notice tone="idle">{t.historyNotKept}</Notice>;
  return statusCodeOf(error) === 403 ? (
    <Notice tone="idle">{t.historyForbidden}</Notice>
  ) : (
    <ErrorNotice error={error} />
  );
}

export function UnavailableNodes({ nodes }: { readonly nodes: readonly UnavailableNode[] }) {
  if (nodes.length === 0) return null;
  return (
    <Notice tone="busy">{t.nodesUnavailable(nodes.map(({ node, reason }) => `${node} (${reason})`).join(", "))}</Notice>
  );
}

interface TimedListProps<T> {
  readonly label: string;
  readonly items: readonly T[];
  readonly shownAtFirst: number;
  readonly empty: string;
  /** Returns an item's time, badge and description. */
  readonly children: (item: T) => ComponentChildren;
}

export function TimedList<T>({ label, items, shownAtFirst, empty, children }: TimedListProps<T>) {
  const [count, setCount] = useState(shownAtFirst);
  if (items.length === 0) return <p class="card-foot">{empty}</p>;
  return (
    <>
      <ul class="entries timeline" aria-label={label}>
        {items.slice(0, count).map((item) => (
          <li>{children(item)}</li>
        ))}
      </ul>
      {items.length > count && (
        <div class="actions">
          <Button onClick={() => setCount(count + 100)}>{t.showMore(items.length - count)}</Button>
        </div>
      )}
    </>
  );
}
