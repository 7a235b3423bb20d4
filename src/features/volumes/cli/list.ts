import { type Client, resourceReferences } from "#api/client/index.ts";
import { formatAge, hostPathId, storageBytes } from "#api/index.ts";
import { callKubelet } from "#api/kubelet/index.ts";
import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { formatData, formatTable, isDataFormat } from "#cli/output/index.ts";
import { backupRules, isInFuture } from "#features/backup/api/index.ts";
import type { BackupState } from "#features/backup/problems/index.ts";
import { standbyRoutes, type StandbyState, volumeCopyOf } from "#features/replication/api/index.ts";
import { formatBytes } from "#lib/base/index.ts";
import { type VolumeListRow, volumeListRows } from "../problems/overview.ts";
import { readVolumes } from "./directories.ts";

const syntax = defineCommand("list", "list volumes and host paths with their last backup")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent volume list");

type Options = OptionsOf<typeof syntax>;

export const volumeListCommand = syntax.runs("non-destructive", listVolumes);

async function listVolumes(io: Io, options: Options): Promise<void> {
  const { client } = await openSession(io, options);
  const { namespace } = options;
  const selected = volumeListRows({ ...(await readVolumes(client)), ...(await readUsers(client)) }).filter(
    ({ claim }) => namespace === undefined || claim?.startsWith(`${namespace}/`),
  );
  const listed = await withLag(io, client, selected);
  if (isDataFormat(options.output)) return io.out(formatData(listed, options.output));
  if (listed.length === 0)
    return io.error("There are no volumes. To create one, add a PersistentVolumeClaim without a storage class.\n");
  const hasStandbys = listed.some(({ replication }) => replication);
  const rows = listed.map((row) => [
    row.claim ?? "-",
    row.state,
    row.capacity === undefined ? "-" : formatBytes(storageBytes({ storage: row.capacity })),
    backupOf(row),
    ...(hasStandbys ? [row.replication?.standby ?? (row.replication ? "none" : "-"), lagOf(row)] : []),
    locationOf(row),
  ]);
  io.out(
    formatTable(
      ["CLAIM", "STATE", "CAPACITY", "BACKUP", ...(hasStandbys ? ["STANDBY", "LAG"] : []), "DIRECTORY"],
      rows,
    ),
  );
  if (listed.some(({ state }) => state === "Deleted"))
    io.error('\nThe files of deleted claims are kept for a while. "agent undelete" shows until when.\n');
  if (listed.some(({ backup }) => backup === "Undecided"))
    io.error('\nBackups skip undecided volumes. Decide with "agent volume include" or "agent volume exclude".\n');
}

interface RowWithLag extends VolumeListRow {
  /** The age of the standby's copy. Absent if it is unknown. */
  readonly lagSeconds?: number;
}

/** The lag changes in every cycle, so it is not in the API, and each standby is asked. */
function withLag({ clock }: Io, client: Client, rows: readonly VolumeListRow[]): Promise<readonly RowWithLag[]> {
  const states = new Map<string, Promise<StandbyState | undefined>>();
  const read = async (row: VolumeListRow): Promise<RowWithLag> => {
    const { name = "", standby } = row.replication ?? {};
    if (standby === undefined) return row;
    const ask = () =>
      callKubelet({ world: { clock }, client }, standby, standbyRoutes.state, { name }).catch(() => undefined);
    const copy = (await states.getOrInsertComputed(name, ask))?.copy;
    const ageMs = volumeCopyOf(copy, row.directory)?.ageMs;
    return ageMs === undefined ? row : { ...row, lagSeconds: Math.round(ageMs / 1000) };
  };
  return Promise.all(rows.map(read));
}

function lagOf({ replication, lagSeconds }: RowWithLag): string {
  if (replication?.standby === undefined) return "-";
  if (lagSeconds !== undefined) return `${lagSeconds}s`;
  return replication.phase === "Seeding" ? "first copy" : "unknown";
}

function backupOf({ backup, backupTime, volume }: VolumeListRow): string {
  if (backup === "Excluded" || backup === "Undecided") return backup.toLowerCase();
  if (backupTime === undefined) return (backup ?? volume) ? "none" : "-";
  return isInFuture(backupTime, Date.now()) ? "in the future" : `${formatAge(backupTime, Date.now())} old`;
}

function locationOf({ state, node, directory }: VolumeListRow): string {
  if (state === "HostPath") return hostPathId(node || "?", directory);
  return state === "Mounted" || state === "Block" ? directory : `${node}/${directory}`;
}

async function readUsers(client: Client): Promise<BackupState> {
  const [claims, pods, rules] = await Promise.all([
    client.list(resourceReferences.persistentVolumeClaims, {}),
    client.list(resourceReferences.pods, {}),
    client.list(backupRules, {}),
  ]);
  return { persistentVolumeClaims: claims.items, pods: pods.items, backupRules: rules.items };
}
