/** Deployments, StatefulSets, DaemonSets, CronJobs and Jobs in one list. */
import { useMemo } from "preact/hooks";
import { controllerOf, type KubeObject, podTemplateOf } from "#api/index.ts";
import type { CronJob } from "#api/types/batch.v1.ts";
import { wellKnownResources, type Resource } from "../../model/resources.ts";
import { imagesOf, searchText, type Workload, type WorkloadSummary, workloadSummary } from "../../model/summaries.ts";
import { Button, FilterInput, Page, StatusBadge } from "../components/basics.tsx";
import { ageColumn, RowCount, nameColumn, namespaceColumn, useFilteredRows } from "../components/object-tables.tsx";
import { type Column, Table } from "../components/table.tsx";
import { RowActions } from "../object/actions.tsx";
import { useObjects } from "../state/lists.ts";
import { hrefOf, namespace, pageRefOf } from "../state/navigation.ts";
import { deployPermission } from "../state/permissions.ts";
import { t } from "../state/preferences.ts";

interface Row extends KubeObject, WorkloadSummary {
  readonly resource: Resource;
  readonly workload: Workload;
  readonly images: string;
  readonly schedule: string | undefined;
}

const resources: readonly Resource<Workload>[] = [
  wellKnownResources.deployments,
  wellKnownResources.statefulSets,
  wellKnownResources.daemonSets,
  wellKnownResources.cronJobs,
  wellKnownResources.jobs,
];

export function WorkloadsPage() {
  const lists = resources.map((resource) => useObjects(resource));
  // A CronJob's Jobs are shown on its own page.
  const all = useMemo(
    () =>
      resources.flatMap((resource, at) =>
        lists[at]!.items.filter((each) => controllerOf(each)?.kind !== "CronJob").map((each) => rowOf(resource, each)),
      ),
    lists,
  );
  const rows = useFilteredRows(all, (row) =>
    searchText(row, row.resource.kind, t.workloadStates[row.state], row.images),
  );
  const state = {
    isComplete: lists.every(({ isComplete }) => isComplete),
    error: lists.find(({ error }) => error)?.error,
  };
  const columns = useMemo(() => columnsOf(namespace.value === ""), [namespace.value]);
  const empty =
    all.length > 0
      ? undefined
      : [
          t.nothingRuns,
          <Button look="primary" icon="deploy" needs={deployPermission()} href={hrefOf({ page: "deploy" })}>
            {t.deployImage}
          </Button>,
        ];
  return (
    <Page
      title={t.workloads}
      isFull
      beside={<RowCount shown={rows.length} all={all.length} />}
      actions={<FilterInput />}
    >
      <Table
        label={t.workloads}
        actionsOf={({ resource, workload }) => <RowActions resource={resource} object={workload} />}
        columns={columns}
        rows={rows}
        state={state}
        empty={empty}
        keyOf={({ metadata }) => metadata.uid!}
        hrefOf={({ resource, metadata }) => hrefOf(pageRefOf(resource, metadata))}
      />
    </Page>
  );
}

function rowOf(resource: Resource, workload: Workload): Row {
  const images = imagesOf(podTemplateOf(workload)).join(", ");
  const schedule = (workload as CronJob).spec?.schedule;
  return {
    resource,
    workload,
    metadata: workload.metadata,
    images,
    schedule,
    ...workloadSummary(resource.kind, workload),
  };
}

function columnsOf(hasNamespace: boolean): readonly Column<Row>[] {
  return [
    { ...nameColumn(), width: 2 },
    ...(hasNamespace ? [namespaceColumn()] : []),
    { title: t.kind, width: 116, value: ({ resource }) => resource.kind },
    {
      title: t.status,
      width: 136,
      isEssential: true,
      value: ({ state }) => t.workloadStates[state],
      cell: ({ tone, state }) => <StatusBadge tone={tone}>{t.workloadStates[state]}</StatusBadge>,
    },
    {
      title: t.pods,
      width: 104,
      isDescending: true,
      value: ({ pods }) => pods?.[1],
      cell: ({ pods, schedule }) => (pods ? pods.join(" / ") : <code>{schedule}</code>),
    },
    { title: t.image, width: 3, value: ({ images }) => images },
    ageColumn(),
  ];
}
