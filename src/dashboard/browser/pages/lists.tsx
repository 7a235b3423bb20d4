/** The pod, node and Event lists. */
import { useMemo, useState } from "preact/hooks";
import { keyOf } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { formatBinaryBytes } from "#lib/base/index.ts";
import { formatCores } from "../../model/format.ts";
import { wellKnownResources } from "../../model/resources.ts";
import { nodeState, podState, searchText } from "../../model/summaries.ts";
import { allocatableOf, type CpuAndMemory } from "../../model/usage.ts";
import { Button, FilterInput, Meter, Page, StatusBadge } from "../components/basics.tsx";
import {
  ageColumn,
  RowCount,
  EventTable,
  eventText,
  nameColumn,
  PodTable,
  useFilteredRows,
} from "../components/object-tables.tsx";
import { type Column, Table } from "../components/table.tsx";
import { RowActions } from "../object/actions.tsx";
import { useObjects } from "../state/lists.ts";
import { type UsageSamples, useUsageSamples } from "../state/measurements.ts";
import { hrefOf, namespace, pageRefOf } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";

export function PodsPage() {
  const list = useObjects(wellKnownResources.pods);
  const rows = useFilteredRows(list.items, (pod) => podState(pod).text);
  return (
    <Page
      title={t.pods}
      isFull
      beside={<RowCount shown={rows.length} all={list.items.length} />}
      actions={<FilterInput />}
    >
      <PodTable
        list={list}
        rows={rows}
        measurements={useUsageSamples("pods")}
        actionsOf={(pod) => <RowActions resource={wellKnownResources.pods} object={pod} />}
        without={namespace.value ? "namespace" : undefined}
      />
    </Page>
  );
}

export function EventsPage() {
  const [isWarningsOnly, setWarningsOnly] = useState(false);
  const list = useObjects(wellKnownResources.events, isWarningsOnly ? { fieldSelector: "type=Warning" } : {});
  const rows = useFilteredRows(list.items, eventText);
  const toggle = (
    <Button icon="warning" isPressed={isWarningsOnly} onClick={() => setWarningsOnly(!isWarningsOnly)}>
      {t.warningsOnly}
    </Button>
  );
  return (
    <Page
      title={t.events}
      isFull
      beside={<RowCount shown={rows.length} all={list.items.length} />}
      actions={[toggle, <FilterInput />]}
    >
      <EventTable list={list} rows={rows} />
    </Page>
  );
}

export function NodesPage() {
  const list = useObjects(wellKnownResources.nodes);
  const measurements = useUsageSamples("nodes");
  const rows = useFilteredRows(list.items, (node) =>
    searchText(node, t.nodeStates[nodeState(node).state], addressOf(node)),
  );
  const columns = useMemo(
    (): readonly Column<Node>[] => [
      { ...nameColumn(), width: 2 },
      {
        title: t.status,
        width: 130,
        isEssential: true,
        value: (node) => nodeState(node).state,
        cell: (node) => <StatusBadge tone={nodeState(node).tone}>{t.nodeStates[nodeState(node).state]}</StatusBadge>,
      },
      usageColumn("cores", measurements),
      usageColumn("bytes", measurements),
      { title: t.address, width: 1.5, value: addressOf },
      { title: t.version, width: 1.5, value: ({ status }) => status?.nodeInfo?.kubeletVersion },
      ageColumn(),
    ],
    [measurements],
  );
  return (
    <Page
      title={t.nodes}
      isFull
      beside={<RowCount shown={rows.length} all={list.items.length} />}
      actions={<FilterInput />}
    >
      <Table
        label={t.nodes}
        actionsOf={(node) => <RowActions resource={wellKnownResources.nodes} object={node} />}
        columns={columns}
        rows={rows}
        keyOf={keyOf}
        state={list}
        hrefOf={({ metadata }) => hrefOf(pageRefOf(wellKnownResources.nodes, metadata))}
      />
    </Page>
  );
}

const addressOf = ({ status }: Node) => status?.addresses?.[0]?.address;

function usageColumn(field: keyof CpuAndMemory, measurements: UsageSamples): Column<Node> {
  const [title, format] = field === "cores" ? [t.cpu, formatCores] : [t.memory, formatBinaryBytes];
  const used = (node: Node) => measurements.get(keyOf(node))?.[field];
  const share = (node: Node) => (used(node) === undefined ? undefined : used(node)! / allocatableOf(node)[field]);
  const cell = (node: Node) => {
    const all = format(allocatableOf(node)[field]);
    return used(node) === undefined ? (
      `– / ${all}`
    ) : (
      <Meter share={share(node)!}>
        {format(used(node)!)} / {all}
      </Meter>
    );
  };
  return { title, width: field === "cores" ? 180 : 230, isDescending: true, value: share, cell };
}
