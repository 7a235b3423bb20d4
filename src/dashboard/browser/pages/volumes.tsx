/** The local volumes and the folders that belong to none, as `agent volume list` shows them. */
import { useMemo } from "preact/hooks";
import { type ClusterState, type ListedFolder, listLocalFolders, problemSources } from "#api/problems/index.ts";
import { amountOf, formatBytes } from "../../model/format.ts";
import type { Tone } from "../../model/summaries.ts";
import { Age, Button, ObjectLink, Page, Status } from "../components/basics.tsx";
import { ask } from "../components/dialogs.tsx";
import { type Column, Table } from "../components/table.tsx";
import { request } from "../state/api.ts";
import { useList } from "../state/lists.ts";
import { isPast } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";

const sourceNames = [
  "persistentVolumes",
  "localVolumeInventories",
  "volumeMoves",
  "nodes",
  "backups",
  "restores",
  "volumeSnapshotContents",
] as const;

const tones: Readonly<Record<ListedFolder["state"], Tone>> = {
  Present: "good",
  New: "idle",
  Moving: "busy",
  Restoring: "busy",
  Missing: "bad",
  NodeLost: "bad",
  Unknown: "busy",
  UnknownSnapshot: "busy",
};

export function Volumes() {
  const lists = sourceNames.map((name) => useList(problemSources[name].path));
  const known = lists.map(({ isComplete, items }) => (isComplete ? items : undefined));
  const rows = useMemo(
    () => listLocalFolders(Object.fromEntries(sourceNames.map((name, index) => [name, known[index]])) as ClusterState),
    known,
  );
  // A cluster may have no snapshots at all, so the page does not wait for the last list.
  const state = lists.slice(0, -1).find(({ isComplete, error }) => !isComplete || error) ?? lists[0]!;
  const columns = useMemo(
    (): readonly Column<ListedFolder>[] => [
      { title: t.claim, width: 2, isEssential: true, value: ({ claim }) => claim },
      {
        title: t.status,
        width: 170,
        isEssential: true,
        value: (row) => row.state,
        cell: (row) => <Status tone={tones[row.state]}>{t.volumeStates[row.state]}</Status>,
      },
      {
        title: t.node,
        width: 1,
        value: ({ node }) => node,
        cell: ({ node }) => <ObjectLink to={{ kind: "Node", name: node }} />,
      },
      {
        title: t.capacity,
        width: 110,
        value: ({ capacity }) => amountOf(capacity),
        cell: ({ capacity }) => capacity !== undefined && formatBytes(amountOf(capacity)),
      },
      {
        title: t.lastBackup,
        width: 130,
        value: ({ backupTime }) => backupTime,
        cell: ({ backupTime, volume }) =>
          backupTime ? <Age time={backupTime} /> : volume && <Status tone="busy">{t.noBackup}</Status>,
      },
      { title: t.folder, width: 3, value: ({ folder }) => folder },
    ],
    [],
  );
  return (
    <Page title={t.localVolumes} isFull>
      <Table
        label={t.localVolumes}
        columns={columns}
        rows={rows}
        keyOf={({ node, folder }) => `${node}/${folder}`}
        state={state}
        actionsOf={(row) =>
          row.state === "Present" &&
          !isPast.value && <Button look="quiet" icon="nodes" label={t.move} onClick={() => askToMove(row)} />
        }
      />
    </Page>
  );
}

function askToMove({ claim, volume: volumeName, node: from }: ListedFolder): void {
  const act = async () => {
    const move = { apiVersion: "kubun.dev/v1alpha1", kind: "VolumeMove", metadata: { generateName: `${volumeName}-` } };
    await request(problemSources.volumeMoves.path, { method: "POST", body: { ...move, spec: { volumeName, from } } });
    return t.moveBegun;
  };
  ask({ title: t.moveQuestion(claim ?? volumeName!), text: t.moveText, verb: t.move, act });
}
