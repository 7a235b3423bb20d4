/** The list of all kinds, and a generic list for any kind with the columns of `kubectl get`. */
import { useEffect, useMemo, useState } from "preact/hooks";
import type { DiscoveredResource } from "#api/client/index.ts";
import { groupVersion, keyOf, type KubeObject } from "#api/index.ts";
import type { ListMeta } from "#api/types/meta.v1.ts";
import { sleep } from "#lib/base/index.ts";
import { isNonRetryableError, type ListState, loadingListState } from "../../model/live-list.ts";
import { type Resource, resourceName } from "../../model/resources.ts";
import { searchText } from "../../model/summaries.ts";
import { Button, FilterInput, Page } from "../components/basics.tsx";
import { ageColumn, RowCount, nameColumn, namespaceColumn, useFilteredRows } from "../components/object-tables.tsx";
import { type Column, Table } from "../components/table.tsx";
import { RowActions } from "../object/actions.tsx";
import { navigationItems } from "../shell/destinations.ts";
import { requestJson, withQuery } from "../state/api.ts";
import { clock } from "../state/clock.ts";
import { discover, discoveredResources, listableResources } from "../state/discovery.ts";
import { readQueryAt, resourceListPath, useAbortableEffect, watch } from "../state/lists.ts";
import { selectedTime, hrefOf, listPageRefOf, namespace, pageRefOf } from "../state/navigation.ts";
import { permissionFor } from "../state/permissions.ts";
import { t } from "../state/preferences.ts";

export function KindsPage() {
  useEffect(() => void discover(), []);
  const all = useMemo(listableResources, [discoveredResources.value]);
  const rows = useFilteredRows(all, (each) =>
    `${each.kind} ${resourceName(each)} ${each.shortNames.join(" ")}`.toLowerCase(),
  );
  const columns = useMemo(
    (): readonly Column<DiscoveredResource>[] => [
      { title: t.kind, width: 3, isEssential: true, value: ({ kind }) => kind },
      { title: t.apiVersion, width: 3, isEssential: true, value: groupVersion },
      { title: t.shortNames, width: 1.5, value: ({ shortNames }) => shortNames.join(", ") },
      { title: t.scope, width: 1.5, value: ({ namespaced }) => (namespaced ? t.namespace : t.cluster) },
    ],
    [],
  );
  return (
    <Page
      title={t.allKinds}
      isFull
      beside={<RowCount shown={rows.length} all={all.length} />}
      actions={<FilterInput />}
    >
      <Table
        label={t.allKinds}
        columns={columns}
        rows={rows}
        keyOf={resourceName}
        hrefOf={(each) => hrefOf(listPageRefOf(each))}
        state={{ isComplete: discoveredResources.value !== undefined }}
      />
    </Page>
  );
}

interface ServerTable {
  readonly metadata: ListMeta;
  readonly columnDefinitions: readonly { readonly name: string; readonly priority: number }[];
  readonly rows: readonly { readonly cells: readonly unknown[]; readonly object: KubeObject }[] | null;
}

interface Row extends KubeObject {
  readonly cells: readonly unknown[];
}

export function GenericList({ resource }: { readonly resource: Resource }) {
  const { definitions, ...list } = useServerTable(resourceListPath(resource));
  const rows = useFilteredRows(list.items, (row) => searchText(row, ...row.cells));
  const hasNamespace = resource.namespaced && namespace.value === "";
  const columns = useMemo(
    (): readonly Column<Row>[] => [
      nameColumn(),
      ...(hasNamespace ? [namespaceColumn()] : []),
      ...serverColumns(definitions),
      ageColumn(),
    ],
    [definitions, hasNamespace],
  );
  const title =
    navigationItems().find(({ pageRef }) => "resource" in pageRef && pageRef.resource === resourceName(resource))
      ?.title ?? resource.kind;
  const create = (
    <Button
      icon="create"
      needs={permissionFor("create", resource, { namespace: namespace.value })}
      href={hrefOf({ page: "create" }, resourceName(resource))}
    >
      {t.create}
    </Button>
  );
  return (
    <Page
      title={title}
      isFull
      beside={<RowCount shown={rows.length} all={list.items.length} />}
      actions={[create, <FilterInput />]}
    >
      <Table
        label={title}
        actionsOf={(row) => <RowActions resource={resource} object={row} isPartial />}
        columns={columns}
        rows={rows}
        keyOf={keyOf}
        state={list}
        hrefOf={({ metadata }) => hrefOf(pageRefOf(resource, metadata))}
      />
    </Page>
  );
}

/** Omits the `-o wide` columns, and name and age, which every list already has. */
function serverColumns(definitions: ServerTable["columnDefinitions"]): readonly Column<Row>[] {
  return [...definitions.entries()]
    .filter(([, { name, priority }]) => priority === 0 && !/^(name|age|created at)$/i.test(name))
    .map(([index, { name }], position) => ({
      title: name,
      width: 1.6,
      isEssential: position === 0,
      value: ({ cells: { [index]: cell } }) =>
        typeof cell === "number" ? cell : cell === null || cell === "<none>" ? undefined : String(cell),
    }));
}

type TableState = ListState<Row> & { readonly definitions: ServerTable["columnDefinitions"] };

/** A WebSocket watch cannot request a Table, so the watch only signals a change and the table is then refetched. */
function useServerTable(path: string): TableState {
  const [state, setState] = useState<TableState>({ ...loadingListState, definitions: [] });
  const time = selectedTime.value;
  useAbortableEffect(
    async (ended) => {
      while (!ended.aborted) {
        const startMs = clock.monotonicMs();
        try {
          const accept = "application/json;as=Table;g=meta.k8s.io;v=v1";
          const table = await requestJson<ServerTable>(withQuery(path, readQueryAt(time)), { accept, signal: ended });
          const items = (table.rows ?? []).map(({ cells, object }) => ({ cells, metadata: object.metadata }));
          setState({ items, definitions: table.columnDefinitions ?? [], isComplete: true });
          if (time !== "") return;
          // Spend at most a tenth of the time on refetching.
          await Promise.all([
            nextChange(path, table.metadata, ended),
            sleep(clock, Math.max(500, 10 * (clock.monotonicMs() - startMs))),
          ]);
        } catch (error) {
          if (!ended.aborted) setState({ ...loadingListState, definitions: [], error });
          await sleep(clock, isNonRetryableError(error) ? 60_000 : 3_000);
        }
      }
    },
    [path, time],
  );
  return state;
}

/** Kinds that cannot be watched are polled every ten seconds. */
function nextChange(path: string, { resourceVersion }: ListMeta, ended: AbortSignal): Promise<void> {
  const changed = new AbortController();
  const url = withQuery(path, { watch: "true", resourceVersion, timeoutSeconds: "60" });
  return watch(url, AbortSignal.any([ended, changed.signal]), () => changed.abort()).catch(() => sleep(clock, 10_000));
}
