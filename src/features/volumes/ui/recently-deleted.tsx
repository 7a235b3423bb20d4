/** What can be brought back, as in `agent undelete`. */
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import type { DeletedNamespace } from "#api/index.ts";
import type { CoreClusterState } from "#api/problems/index.ts";
import {
  Age,
  Button,
  Card,
  type Column,
  formatDateTime,
  StatusBadge,
  Table,
} from "#dashboard/browser/components/index.ts";
import { kubunPermission, isViewingHistory, t, useList, useObjects } from "#dashboard/browser/state/index.ts";
import { type StatusTone, wellKnownResources } from "#dashboard/model/index.ts";
import { formerClaimsOf } from "../api/former-claims.ts";
import { type DeletionRow, deletionRowsOf } from "../api/undelete/rows.ts";
import { askToUndelete } from "./undelete/ask.ts";

const tones: Readonly<Record<DeletionRow["state"], StatusTone>> = {
  Kept: "good",
  NodeDown: "busy",
  AwaitsStandby: "busy",
  NodeRemoved: "bad",
  Gone: "bad",
  Erasing: "bad",
  NotSaved: "bad",
};

/** Returns no rows until the inventories and nodes are known, because the files would seem to be gone. */
export function useDeletionRows(state: CoreClusterState): readonly DeletionRow[] {
  const { items: saved } = useList<DeletedNamespace>("/apis/kubun.dev/v1alpha1/deletednamespaces");
  const { items: namespaces } = useObjects(wellKnownResources.namespaces);
  return useMemo(
    () =>
      state.nodes && state.localVolumeInventories
        ? deletionRowsOf({ namespaces: saved, claims: formerClaimsOf({ ...state, namespaces }) })
        : [],
    [state, saved, namespaces],
  );
}

export function RecentlyDeleted({ rows }: { readonly rows: readonly DeletionRow[] }): JSX.Element {
  const columns = useMemo(columnsOfDeletions, []);
  return (
    <Card title={t.recentlyDeleted}>
      <Table
        label={t.recentlyDeleted}
        columns={columns}
        rows={rows}
        keyOf={({ id }) => id}
        actionsOf={(row) =>
          !isViewingHistory.value &&
          tones[row.state] !== "bad" && (
            <Button
              look="quiet"
              icon="rollback"
              label={t.undelete}
              needs={kubunPermission("patch", "deletedclaims")}
              onClick={() => askToUndelete(row)}
            />
          )
        }
      />
    </Card>
  );
}

const columnsOfDeletions = (): readonly Column<DeletionRow>[] => [
  {
    title: t.name,
    width: 2,
    isEssential: true,
    value: ({ kind, namespace, name }) => (kind === "Namespace" ? name : `${namespace}/${name}`),
  },
  { title: t.kind, width: 1, value: ({ kind }) => (kind === "Namespace" ? t.namespace : t.claim) },
  {
    title: t.status,
    width: 170,
    isEssential: true,
    value: ({ state }) => state,
    cell: ({ state }) => <StatusBadge tone={tones[state]}>{t.deletionStates[state]}</StatusBadge>,
  },
  {
    title: t.deletedSince,
    width: 110,
    isDescending: true,
    value: ({ deletionTime }) => deletionTime,
    cell: ({ deletionTime }) => <Age time={deletionTime} />,
  },
  {
    title: t.keptUntil,
    width: 240,
    value: ({ expirationTime }) => expirationTime,
    cell: ({ expirationTime: time }) => time && formatDateTime(Date.parse(time)),
  },
];
