/**
 * The volumes page: all storage that pods write to, and directories that belong to no volume, as in `agent volume
 * list`.
 */
import { useMemo } from "preact/hooks";
import { coreProblemSources } from "#api/problems/index.ts";
import {
  Age,
  showConfirmation,
  Button,
  type Column,
  ObjectLink,
  Page,
  StatusBadge,
  Table,
} from "#dashboard/browser/components/index.ts";
import { kubunPermission, hrefOf, isViewingHistory, request, t, useList } from "#dashboard/browser/state/index.ts";
import { quantityToNumber, type StatusTone } from "#dashboard/model/index.ts";
import { type BackupRule, excludeFromBackupLabel, newBackupRule } from "#features/backup/api/index.ts";
import { backupProblemSources } from "#features/backup/problems/index.ts";
import { replicationProblemSources } from "#features/replication/problems/index.ts";
import { formatBinaryBytes } from "#lib/base/index.ts";
import { type VolumeListRow, volumeListRows, type VolumeState } from "../problems/overview.ts";
import { RecentlyDeleted, useDeletionRows } from "./recently-deleted.tsx";
import { Standby } from "./standby.tsx";

const sources = { ...coreProblemSources, ...backupProblemSources, ...replicationProblemSources };
const sourceNames = [
  "persistentVolumes",
  "localVolumeInventories",
  "deletedClaims",
  "volumeMoves",
  "nodes",
  "backups",
  "restores",
  "persistentVolumeClaims",
  "pods",
  "backupRules",
  "volumeReplications",
  "volumeSnapshotContents",
] as const;

const tones: Readonly<Record<VolumeListRow["state"], StatusTone>> = {
  Present: "good",
  New: "idle",
  Moving: "busy",
  Conflict: "bad",
  Restoring: "busy",
  Missing: "bad",
  NodeLost: "bad",
  SetAside: "idle",
  NewerFiles: "busy",
  Deleted: "idle",
  Unknown: "busy",
  UnknownSnapshot: "busy",
  HostPath: "idle",
  Mounted: "idle",
  Block: "idle",
};

export function Volumes() {
  const lists = sourceNames.map((name) => useList(sources[name].path));
  const known = lists.map(({ isComplete, items }) => (isComplete ? items : undefined));
  const cluster = useMemo(
    () => Object.fromEntries(sourceNames.map((name, index) => [name, known[index]])) as VolumeState,
    known,
  );
  const rows = useMemo(() => volumeListRows(cluster), [cluster]);
  const deletions = useDeletionRows(cluster);
  // A cluster may not have the snapshot API, so the page does not wait for the last list.
  const state = lists.slice(0, -1).find(({ isComplete, error }) => !isComplete || error) ?? lists[0]!;
  const hasStandbys = rows.some(({ replication }) => replication);
  const columns = useMemo(
    (): readonly Column<VolumeListRow>[] => [
      { title: t.claim, width: 2, isEssential: true, value: ({ claim }) => claim },
      {
        title: t.status,
        width: 170,
        isEssential: true,
        value: (row) => row.state,
        cell: (row) => <StatusBadge tone={tones[row.state]}>{t.volumeStates[row.state]}</StatusBadge>,
      },
      {
        title: t.node,
        width: 1,
        value: ({ node }) => node,
        cell: ({ node }) => node && <ObjectLink to={{ kind: "Node", name: node }} />,
      },
      {
        title: t.capacity,
        width: 110,
        value: ({ capacity }) => quantityToNumber(capacity),
        cell: ({ capacity }) => capacity !== undefined && formatBinaryBytes(quantityToNumber(capacity)),
      },
      {
        title: t.lastBackup,
        width: 130,
        value: ({ backupTime }) => backupTime,
        cell: (row) => <LastBackup {...row} />,
      },
      ...(hasStandbys
        ? [
            {
              title: t.standby,
              width: 2,
              value: (row) => row.replication?.standby,
              cell: (row) => <Standby {...row} />,
            } satisfies Column<VolumeListRow>,
          ]
        : []),
      { title: t.directory, width: 3, value: ({ directory }) => directory },
    ],
    [hasStandbys],
  );
  const table = (
    <Table
      label={t.localVolumes}
      columns={columns}
      rows={rows}
      keyOf={({ node, directory }) => `${node}/${directory}`}
      state={state}
      actionsOf={(row) =>
        !isViewingHistory.value && (
          <>
            {isRestorable(row) && (
              <Button
                look="quiet"
                icon="rollback"
                label={t.restoreFromBackup}
                needs={kubunPermission("create", "restores")}
                href={hrefOf({ page: "feature", name: "volumes", path: row.claim!.split("/") })}
              />
            )}
            {row.state === "Present" && (
              <Button
                look="quiet"
                icon="nodes"
                label={t.move}
                needs={kubunPermission("create", "volumemoves")}
                onClick={() => askToMove(row)}
              />
            )}
            {row.backup && row.backup !== "Included" && row.state !== "Block" && (
              <Button
                look="quiet"
                icon="check"
                label={t.includeInBackups}
                needs={kubunPermission("patch", "backuprules")}
                onClick={() => askToDecide(row, "Include")}
              />
            )}
            {row.backup && row.backup !== "Excluded" && (
              <Button
                look="quiet"
                icon="close"
                label={t.excludeFromBackups}
                needs={kubunPermission("patch", "backuprules")}
                onClick={() => askToDecide(row, "Exclude")}
              />
            )}
          </>
        )
      }
    />
  );
  if (deletions.length === 0)
    return (
      <Page title={t.localVolumes} isFull>
        {table}
      </Page>
    );
  return (
    <Page title={t.localVolumes}>
      <div class="card">{table}</div>
      <RecentlyDeleted rows={deletions} />
    </Page>
  );
}

const isRestorable = ({ claim, backupTime, state }: VolumeListRow): boolean =>
  claim !== undefined && backupTime !== undefined && !["HostPath", "Mounted", "Block"].includes(state);

function LastBackup({ backup, backupTime, volume }: VolumeListRow) {
  if (backup === "Excluded" || backup === "Undecided")
    return <StatusBadge tone={backup === "Excluded" ? "idle" : "busy"}>{t.backupDecisions[backup]}</StatusBadge>;
  if (backupTime) return <Age time={backupTime} />;
  return (backup ?? volume) ? <StatusBadge tone="busy">{t.noBackup}</StatusBadge> : null;
}

function askToDecide({ source = "", claim }: VolumeListRow, action: BackupRule["spec"]["action"]): void {
  const act = async () => {
    if (action === "Include" && claim !== undefined) {
      const [namespace, name] = claim.split("/");
      await request(`/api/v1/namespaces/${namespace}/persistentvolumeclaims/${name}`, {
        method: "PATCH",
        body: { metadata: { labels: { [excludeFromBackupLabel]: null } } },
        contentType: "application/merge-patch+json",
      });
    }
    const rule = newBackupRule({ source, action });
    await request(`${sources.backupRules.path}/${rule.metadata.name}?fieldManager=dashboard&force=true`, {
      method: "PATCH",
      body: rule,
      contentType: "application/apply-patch+yaml",
    });
    return t.backupDecided;
  };
  const verb = action === "Include" ? t.includeInBackups : t.excludeFromBackups;
  showConfirmation({ title: `${verb}: ${source}`, text: t.backupDecisionText, verb, act });
}

function askToMove({ claim, volume: volumeName, node: sourceNodeName }: VolumeListRow): void {
  const act = async () => {
    const move = { apiVersion: "kubun.dev/v1alpha1", kind: "VolumeMove", metadata: { generateName: `${volumeName}-` } };
    await request(sources.volumeMoves.path, {
      method: "POST",
      body: { ...move, spec: { volumeName, sourceNodeName } },
    });
    return t.moveBegun;
  };
  showConfirmation({ title: t.movePrompt(claim ?? volumeName!), text: t.moveText, verb: t.move, act });
}
