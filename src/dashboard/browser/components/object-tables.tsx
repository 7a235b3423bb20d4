/** The pod and Event tables, which several pages use. */
import { useMemo } from "preact/hooks";
import { keyOf, type KubeObject } from "#api/index.ts";
import type { Event, Pod } from "#api/types/core.v1.ts";
import { formatBinaryBytes } from "#lib/base/index.ts";
import { filterMatcherOf, memoizeByIdentity, sortedBy } from "../../model/filter.ts";
import { formatCores } from "../../model/format.ts";
import type { ListState } from "../../model/live-list.ts";
import { wellKnownResources } from "../../model/resources.ts";
import { lastSeenMs, podState } from "../../model/summaries.ts";
import type { CpuAndMemory } from "../../model/usage.ts";
import { pageRefForObjectRef } from "../state/discovery.ts";
import type { UsageSamples } from "../state/measurements.ts";
import { hrefOf, isViewingHistory, pageRefOf, route } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import { Age, StatusBadge } from "./basics.tsx";
import { type Column, Table, type TableProps } from "./table.tsx";

/** Returns the rows that match the page's filter. `textOf` must return lowercase. */
export function useFilteredRows<T>(rows: readonly T[], textOf: (row: T) => string): readonly T[] {
  const { filter } = route.value;
  return useMemo(() => {
    const matches = filterMatcherOf(filter);
    return filter === "" ? rows : rows.filter((row) => matches(textOf(row)));
  }, [rows, filter]);
}

export function RowCount({ shown, all }: { readonly shown: number; readonly all: number }) {
  return <span class="count">{shown === all ? all.toLocaleString() : t.someOf(shown, all)}</span>;
}

export const nameColumn = (): Column<KubeObject> => ({
  title: t.name,
  width: 3,
  isEssential: true,
  value: ({ metadata }) => metadata.name,
});

export const namespaceColumn = (): Column<KubeObject> => ({
  title: t.namespace,
  width: 120,
  value: ({ metadata }) => metadata.namespace,
});

export const ageColumn = (): Column<KubeObject> => ({
  title: t.age,
  width: 76,
  isDescending: true,
  value: ({ metadata }) => metadata.creationTimestamp,
  cell: ({ metadata }) => <Age time={metadata.creationTimestamp} />,
});

function usageColumn(field: keyof CpuAndMemory, measurements: UsageSamples): Column<Pod> {
  const [title, format, width] = field === "cores" ? [t.cpu, formatCores, 76] : [t.memory, formatBinaryBytes, 96];
  const value = (pod: Pod) => measurements.get(keyOf(pod))?.[field];
  return {
    title,
    width,
    isDescending: true,
    value,
    cell: (pod) => (value(pod) === undefined ? "" : format(value(pod)!)),
  };
}

interface PodTableProps {
  readonly list: ListState<Pod>;
  readonly rows?: readonly Pod[];
  readonly measurements: UsageSamples;
  readonly actionsOf?: TableProps<Pod>["actionsOf"];
  readonly without?: "namespace" | "node" | undefined;
}

export function PodTable({ list, rows = list.items, measurements, actionsOf, without }: PodTableProps) {
  const columns = useMemo(
    (): readonly Column<Pod>[] => [
      nameColumn(),
      ...(without === "namespace" ? [] : [namespaceColumn()]),
      {
        title: t.status,
        width: 164,
        isEssential: true,
        value: (pod) => podState(pod).status,
        cell: (pod) => <StatusBadge tone={podState(pod).tone}>{podState(pod).status}</StatusBadge>,
      },
      { title: t.ready, width: 72, value: (pod) => podState(pod).ready },
      { title: t.restarts, width: 88, isDescending: true, value: (pod) => podState(pod).restarts },
      ...(isViewingHistory.value ? [] : [usageColumn("cores", measurements), usageColumn("bytes", measurements)]),
      ...(without === "node" ? [] : [{ title: t.node, width: 1.2, value: (pod: Pod) => pod.spec?.nodeName }]),
      ageColumn(),
    ],
    [measurements, without, isViewingHistory.value],
  );
  return (
    <Table
      label={t.pods}
      columns={columns}
      rows={rows}
      keyOf={keyOf}
      actionsOf={actionsOf}
      state={list}
      hrefOf={({ metadata }) => hrefOf(pageRefOf(wellKnownResources.pods, metadata))}
    />
  );
}

export const eventText = memoizeByIdentity(
  ({ metadata, type, reason, message, involvedObject: { kind, name } }: Event) =>
    `${metadata.namespace} ${type} ${reason} ${kind}/${name} ${message}`.toLowerCase(),
);

export function EventTable({
  list,
  rows = list.items,
}: {
  readonly list: ListState<Event>;
  readonly rows?: readonly Event[];
}) {
  const columns = useMemo(
    (): readonly Column<Event>[] => [
      {
        title: t.object,
        width: 2.6,
        value: ({ involvedObject: { kind, name } }) => `${kind}/${name}`,
      },
      {
        title: t.reason,
        width: 170,
        value: ({ reason }) => reason,
        cell: (event) => <EventReason event={event} />,
      },
      { title: t.message, width: 5, isEssential: true, value: ({ message }) => message },
      { title: t.times, width: 72, isDescending: true, value: timesOf },
      {
        title: t.lastSeen,
        width: 100,
        isEssential: true,
        isDescending: true,
        value: lastSeenMs,
        cell: (event) => <Age time={lastSeenMs(event)} />,
      },
    ],
    [],
  );
  const hrefOfEvent = ({ involvedObject, metadata }: Event) =>
    hrefOf(pageRefForObjectRef(involvedObject) ?? pageRefOf(wellKnownResources.events, metadata));
  return (
    <Table
      label={t.events}
      columns={columns}
      rows={rows}
      keyOf={keyOf}
      state={list}
      sortBy={columns.length - 1}
      hrefOf={hrefOfEvent}
      empty={t.noEvents}
    />
  );
}

const eventsMax = 15;

/** Shows an object's newest Events with their full messages. */
export function EventList({ events }: { readonly events: readonly Event[] }) {
  return (
    <ul class="entries">
      {sortedBy(events, lastSeenMs, true)
        .slice(0, eventsMax)
        .map((event) => (
          <li key={keyOf(event)} class="labelled">
            <EventReason event={event} />
            <div lang="en">{event.message}</div>
            <span class="muted">
              {timesOf(event) > 1 && `${timesOf(event)}× · `}
              <Age time={lastSeenMs(event)} as={t.ago} />
            </span>
          </li>
        ))}
    </ul>
  );
}

const timesOf = ({ series, count }: Event) => series?.count ?? count ?? 1;

export function EventReason({ event: { type, reason } }: { readonly event: Event }) {
  return (
    <StatusBadge tone={type === "Warning" ? "busy" : "idle"}>
      {type === "Warning" && <span class="hidden">{t.severities.warning} </span>}
      {reason}
    </StatusBadge>
  );
}
