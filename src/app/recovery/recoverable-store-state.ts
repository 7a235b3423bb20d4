/**
 * Finds a stopped server's newest intact state, in its Raft log or in a cluster snapshot. Also determines which later
 * changes have been lost.
 */
import { existsSync, readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { errorMessage, shellQuoteIfNeeded } from "#lib/base/index.ts";
import { type ClusterSnapshot, isS3, openSnapshotLocation } from "#store/cluster-snapshot/index.ts";
import { openArchive } from "#store/history/index.ts";
import { createFileDisk, readMember } from "#store/member/index.ts";
import { ConfigError } from "../config/config-error.ts";
import { withInstalledSettings } from "../config/data-directory/data-disk.ts";
import { readConfigFile } from "../config/user-files/config-file.ts";
import { lostObjectsMax } from "../config/data-directory/loss-report.ts";
import type { NodeFile } from "../config/data-directory/node-file.ts";
import type { DataPaths } from "../config/data-directory/paths.ts";
import { listUnfinishedRecoveries, readStoreRecord } from "../config/data-directory/store-record.ts";
import { readConvertedSnapshot } from "../conversion/snapshot.ts";

export interface RecoverableStoreState extends Pick<ClusterSnapshot, "kvs" | "leases"> {
  readonly revision: number;
  /** Number of log entries that may not have been committed. They are included in the state. */
  readonly uncertainEntries: number;
  /** Number of members in the old cluster, including this one. 0 if unknown. */
  readonly members: number;
  /** Undefined if the log is intact and complete. */
  readonly damage: StoreCorruption | undefined;
}

export interface StoreCorruption {
  /** One sentence per piece of damage. */
  readonly findings: readonly string[];
  /** The snapshot that the state comes from. If absent, the state is the log up to the damage. */
  readonly snapshot?: { readonly path: string; readonly time: string; readonly isOfBackup: boolean };
  /** The store had reached at least this revision. */
  readonly acknowledgedRevision: number;
  /** Number of log entries at or after the damage. */
  readonly unreadableEntries: number;
  /** The objects changed after the recovered state, according to the history. */
  readonly lostObjects: readonly string[];
}

/** Does not modify the store. Throws ConfigError if there is no intact state. */
export async function findRecoverableStoreState(paths: DataPaths, node: NodeFile): Promise<RecoverableStoreState> {
  const log = await readLog(paths);
  const recorded = readStoreRecord(paths, node.cluster)?.revision ?? 0;
  const { snapshot, unusable } = await findSnapshot(paths, node.cluster.clusterId, log.revision);
  if (snapshot === undefined && log.kvs.length === 0) {
    throw new ConfigError(
      `${[...log.findings, ...unusable, `${paths.backups} has no intact snapshot of this cluster`].join(", and ")}. Nothing was changed. ` +
        `${node.cluster.servers.length > 1 ? 'Run "agent recover --dry-run" on the other servers, which may have more. ' : ""}` +
        `If you have a copy of a snapshot, put it there and run this again. To restore a backup instead, stop the agent, run ` +
        `"agent reset --data-dir ${shellQuoteIfNeeded(paths.root)}", which keeps the volumes, and then "agent backup restore --from TARGET --password-file FILE"`,
    );
  }
  const { kvs, leases } = snapshot?.contents ?? log;
  const revision = snapshot?.contents.info.revision ?? log.revision;
  const history = await readHistory(paths, node.cluster.clusterId, revision);
  const acknowledgedRevision = Math.max(revision, recorded, history.revision);
  const isShort = log.findings.length === 0 && acknowledgedRevision > log.revision;
  const findings = isShort ? [`the log in ${paths.member} ends too early, at revision ${log.revision}`] : log.findings;
  const damage: StoreCorruption = {
    findings: [...findings, ...unusable],
    ...(snapshot && {
      snapshot: {
        path: snapshot.path,
        time: snapshot.contents.info.time,
        isOfBackup: snapshot.path === paths.lastBackup,
      },
    }),
    acknowledgedRevision,
    unreadableEntries: log.unreadableEntries,
    lostObjects: history.objects,
  };
  const uncertainEntries = snapshot ? 0 : log.uncertainEntries;
  return {
    kvs,
    leases,
    revision,
    uncertainEntries,
    members: log.members,
    damage: findings.length > 0 ? damage : undefined,
  };
}

async function readLog(paths: DataPaths) {
  const { member } = paths;
  const directory = [member, ...listUnfinishedRecoveries(paths)].find(existsSync);
  if (directory === undefined) {
    const findings = [`${member} is missing`];
    return { kvs: [], leases: [], revision: 0, members: 0, uncertainEntries: 0, unreadableEntries: 0, findings };
  }
  const { store, lastIndex, committedIndex, knownIndex, members, damage } = await readMember({
    disk: createFileDisk(),
    directory,
  });
  return {
    kvs: store.range({ key: "\0", rangeEnd: "\0" }).kvs,
    leases: [...store.leases()].map(({ id, ttlSeconds }) => ({ id, ttlSeconds })),
    revision: store.revision,
    members: members.length,
    uncertainEntries: Math.max(0, lastIndex - committedIndex),
    unreadableEntries: knownIndex - lastIndex,
    findings: damage,
  };
}

/** Returns this cluster's intact snapshot with the highest revision above `revisionMin`. Timestamps are not trusted. */
async function findSnapshot(paths: DataPaths, clusterId: string, revisionMin: number) {
  let snapshot: { readonly path: string; readonly contents: ClusterSnapshot } | undefined;
  const unusable: string[] = [];
  for (const path of listLocalSnapshots(paths)) {
    try {
      const contents = await openSnapshotLocation(dirname(path), {}).read(basename(path), readConvertedSnapshot);
      const isNewer = contents.info.revision > (snapshot?.contents.info.revision ?? revisionMin);
      if (contents.info.clusterId === clusterId && isNewer) snapshot = { path, contents };
    } catch (error) {
      unusable.push(`${path} cannot be used: ${errorMessage(error)}`);
    }
  }
  return { snapshot, unusable };
}

function listLocalSnapshots({ root, backups, lastBackup }: DataPaths): readonly string[] {
  const { config } = withInstalledSettings({ dataDir: root });
  const configured = typeof config === "string" ? readConfigFile(config)["snapshotTarget"] : undefined;
  const directories = typeof configured === "string" && !isS3(configured) ? [backups, configured] : [backups];
  const files = directories
    .filter(existsSync)
    .flatMap((directory) => readdirSync(directory).map((name) => join(directory, name)));
  return [...files.filter((path) => path.endsWith(".db")), lastBackup].filter(existsSync);
}

/** Returns an empty result if the history is missing or unreadable. */
async function readHistory(paths: DataPaths, cluster: string, revision: number) {
  const nothing = { revision: 0, objects: [] };
  const path = join(paths.history, "history.db");
  if (!existsSync(path)) return nothing;
  const limits = { ageMsMax: Infinity, bytesMax: Infinity };
  const archive = await openArchive({ path, cluster, limits }, () => undefined).catch(() => undefined);
  if (archive === undefined) return nothing;
  try {
    const objects = await archive.changedAfter({ revision, limit: lostObjectsMax });
    return { revision: (await archive.newest())?.revision ?? 0, objects };
  } catch {
    return nothing;
  } finally {
    await archive.close();
  }
}
