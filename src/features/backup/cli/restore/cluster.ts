/** `agent backup restore --from`: makes this empty machine the first server of the restored cluster. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { hostPathId } from "#api/index.ts";
import {
  loadInstallModule,
  type MissingNodePolicy,
  type NodeComposition,
  type NodeSettings,
  type PreviousNode,
  planRestore,
  resolveConfig,
  restoreNode,
} from "#app/index.ts";
import { promptForMissingNodes, describeNodes, formatNodes, restoredAccessWarning } from "#cli/commands/index.ts";
import { installNode, up } from "#cli/commands/node/index.ts";
import { type Io, type Plan, type Report, UsageError, withProgress } from "#cli/index.ts";
import { oneLine } from "#cli/output/index.ts";
import {
  type Backup,
  isInFuture,
  repositoryHostOf,
  type BackedUpVolume,
  snapshotContents,
  snapshotTagOf,
  nodeBackupTarget,
} from "#features/backup/api/index.ts";
import { errorMessage, shellQuoteIfNeeded } from "#lib/base/index.ts";
import { writePendingRestore } from "../../app/pending-restore.ts";
import { openSavedState } from "../../app/saved-state.ts";
import { UnusableBackupError } from "../../controllers/engine.ts";
import { ResticError } from "../../restic/index.ts";
import { describeOmissions, describeSkippedSources } from "../backups.ts";
import { isEarlyStateSnapshot, openRestoreSource, type RestoreSourceOptions } from "../source.ts";

export interface ClusterRestoreOptions extends RestoreSourceOptions, MissingNodePolicy {
  readonly partial?: boolean;
  readonly install?: boolean;
  /** False with `--no-start`. */
  readonly start: boolean;
}

/** The plan is complete once the node has stopped or is installed. `settings` holds the `agent up` flags. */
export async function planClusterRestore(
  io: Io,
  composition: NodeComposition,
  name: string | undefined,
  options: ClusterRestoreOptions,
  settings: NodeSettings,
): Promise<Plan> {
  if (options.install) (await loadInstallModule()).checkCanInstall();
  const config = await resolveConfig(settings);
  await composition.checkConfig(config);
  const { dataDirectory, nodeName } = config;
  const given = { dataDirectory, nodeName, missingNodes: options.missingNodes, exclude: options.exclude };
  return {
    interaction: "quiet",
    async describe() {
      using source = await openRestoreSource(io, options);
      const { store, saved } = await readClusterBackup(io, source, name, options);
      const { nodes } = await planRestore(store, given);
      const text =
        `This creates a new cluster in ${dataDirectory} from ${saved.metadata.name}, as of ${saved.status!.startTime}.\n` +
        (nodes.length > 0 ? formatNodes(nodes) : "") +
        describeSkippedSources(saved) +
        describeOtherVolumes(saved, nodeName, nodes);
      return { text, data: { backup: saved.metadata.name, dataDirectory, nodes } };
    },
    async apply(print) {
      print(await writeDataDirectory(io, name, options, given));
      if (options.install) return installNode(io, composition, { settings });
      if (options.start) return up(io, composition, { settings });
      io.out('\nStart the node with "agent up" or "agent install". It then restores the volumes and the images.\n');
      return 0;
    },
  };
}

/** Downloads and checks the state of the named backup, or of the newest one, in the source's temporary directory. */
async function readClusterBackup(
  io: Io,
  source: Awaited<ReturnType<typeof openRestoreSource>>,
  name: string | undefined,
  { partial }: ClusterRestoreOptions,
) {
  const named = source.states.filter((each) => name === undefined || snapshotTagOf(each, "backup") === name);
  const snapshot = named.findLast((each) => !isEarlyStateSnapshot(each)) ?? named.at(-1);
  if (snapshot === undefined)
    throw new UsageError(`there is no backup ${name} in ${source.url}; see "agent backup list --from"`);
  if (snapshot !== named.at(-1)) {
    io.error(
      `Warning: ${snapshotTagOf(named.at(-1)!, "backup")} has a newer copy of the store, but did not finish. Pass its name to restore it instead.\n`,
    );
  }
  if (isInFuture(snapshot.time, Date.now())) {
    io.error(`Warning: ${snapshotTagOf(snapshot, "backup")} is dated in the future. Check this machine's clock.\n`);
  }

  const backupName = snapshotTagOf(snapshot, "backup");
  try {
    const { omissions, ...state } = await withProgress(io, `reading ${backupName}`, () =>
      openSavedState({
        read: (path) => source.repository.dump(snapshot.id, path),
        directory: join(source.directory, snapshotContents.state),
        purpose: partial ? "partialRestore" : "restore",
      }),
    );
    io.error(describeOmissions(omissions));
    return { snapshot, ...state };
  } catch (error) {
    const isRepositoryDamaged = error instanceof ResticError && error.reason === "Damaged";
    if (!isRepositoryDamaged && !(error instanceof UnusableBackupError)) throw error;
    const older = source.states[source.states.indexOf(snapshot) - 1];
    const advice = older
      ? `To try the previous backup, add its name to this command: ${snapshotTagOf(older, "backup")}`
      : `${source.url} has no older backup.`;
    const repair = isRepositoryDamaged
      ? `\nIf only the index is damaged, repair it with "restic rebuild-index -r ${shellQuoteIfNeeded(source.repositoryUrl)}".`
      : "";
    throw new UsageError(
      `${backupName} cannot be restored: ${oneLine(errorMessage(error))}\nNothing was written. ${advice}${repair}`,
    );
  }
}

async function writeDataDirectory(
  io: Io,
  name: string | undefined,
  options: ClusterRestoreOptions,
  given: MissingNodePolicy & { readonly dataDirectory: string; readonly nodeName: string },
): Promise<Report> {
  const { dataDirectory, nodeName } = given;
  using source = await openRestoreSource(io, options);
  const { snapshot, store, saved, keysFile } = await readClusterBackup(io, source, name, options);
  const choice = await promptForMissingNodes(io, await planRestore(store, given));

  const from = snapshotTagOf(snapshot, "location");
  const to = source.url.startsWith("/") ? nodeBackupTarget(nodeName, source.url) : source.url;
  const host = repositoryHostOf(from);
  const { nodes } = await planRestore(store, { ...given, ...choice });
  // A worker that rejoins the cluster will serve its repositories to all nodes again. This command reads the worker's
  // directory only to get the store.
  const staysOnHost =
    !to.startsWith("node:") &&
    nodes.some((each) => each.name === host?.nodeName && each.role === "worker" && !each.isExcluded);
  const backup = { ...saved, status: { ...saved.status!, state: [{ location: from, snapshotId: snapshot.id }] } };
  const restored = { backup, moved: staysOnHost ? undefined : { from, to }, secret: source.secret };
  const outcome = await withProgress(io, `restoring into ${dataDirectory}`, () =>
    restoreNode(store, {
      ...given,
      ...choice,
      writeMore: (paths) => writePendingRestore(paths, restored, keysFile),
    }),
  );
  for (const error of saved.status!.errors ?? []) io.error(`Warning: this backup is incomplete: ${oneLine(error)}\n`);
  io.error(
    describeSkippedSources(saved) + describeOtherVolumes(saved, nodeName, outcome.nodes) + restoredAccessWarning,
  );
  const text =
    `restored ${saved.metadata.name}, as of ${saved.status!.startTime}, into ${dataDirectory}: a new cluster with one server.\n` +
    `Each pod starts once its files are restored. "agent get restores.kubun.dev" shows the progress.\n${describeNodes(outcome.nodes)}`;
  return { text, data: { backup: saved.metadata.name, ...outcome } };
}

/** Describes which directories the restore creates on this machine, and which backed-up volumes it skips. */
function describeOtherVolumes({ status }: Backup, nodeName: string, others: readonly PreviousNode[]): string {
  const lineOf = ({ name, claim, node, hostPath, external }: BackedUpVolume): string => {
    if (external) {
      const command = `agent volume restore ${shellQuoteIfNeeded(claim || name)} --path DIRECTORY --node ${nodeName}`;
      return `${claim || name} is on external storage and is not restored. To get the backed-up files, run "${command}".`;
    }
    const isAwaited = others.some((each) => each.name === node && !each.isExcluded);
    if (hostPath === undefined || isAwaited || (node !== nodeName && !hostPath.movable)) return "";
    const { path } = hostPath;
    const info = statSync(path, { throwIfNoEntry: false });
    if (info === undefined || (info.isDirectory() && readdirSync(path).every((entry) => entry === "lost+found")))
      return `${path} will be restored on this machine.`;
    const command = `agent volume restore ${shellQuoteIfNeeded(claim || hostPathId(nodeName, path))}`;
    return `Warning: ${path} exists and will not be overwritten. To replace it with the backup, run "${command}".`;
  };
  const lines = (status!.volumes ?? []).map(lineOf).filter(Boolean);
  return lines.map((line) => `${oneLine(line)}\n`).join("");
}
