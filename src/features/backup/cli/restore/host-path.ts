/** Restores backed-up files into a directory on a node. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import {
  controllerOf,
  hostMountsOf,
  hostPathId,
  hostPathOfVolume,
  isNodeReady,
  isSystemPath,
  keyOf,
  localVolumeNodeOf,
  normalizeHostPath,
  parseHostPathId,
  pathsOverlap,
  usesVolume,
} from "#api/index.ts";
import type { PersistentVolume, Pod } from "#api/types/core.v1.ts";
import { awaitStoppedPods, checkNodeIsReady } from "#cli/connection/index.ts";
import { type Io, type Plan, UsageError } from "#cli/index.ts";
import { hasChangedNamespace } from "../../api/backup-sources.ts";
import { restorableVolumes } from "../../api/backups.ts";
import type { Backup, BackedUpVolume } from "../../api/kinds/backup.ts";
import { findBackup } from "../backups.ts";
import { chooseBackup, describeBackup, type PartialRestoreOptions, reportRestores, runRestore } from "./run.ts";

const { nodes, pods } = resourceReferences;

/** The destination always comes from the user or the user's PersistentVolume, never from the backup. */
export async function planHostPathRestore(
  io: Io,
  client: Client,
  {
    id,
    backupName,
    volume,
  }: { readonly id: string; readonly backupName: string | undefined; readonly volume?: PersistentVolume },
  options: PartialRestoreOptions,
): Promise<Plan> {
  await checkNodeIsReady(client, options.node);
  const named = parseHostPathId(id);
  const { items: allNodes } = await client.list(nodes, {});
  const nodeNames = new Set(allNodes.map(({ metadata }) => metadata.name));
  const savedIn = (from: Backup) => {
    const all = restorableVolumes(from);
    if (volume !== undefined)
      return all.find((each) => each.name === volume.metadata.name && !hasChangedNamespace(each, volume));
    // After a restore under a new node name, the backups still use the old name.
    const isFormer = ({ hostPath, node, claim }: BackedUpVolume) =>
      named !== undefined && !claim && hostPath?.path === named.path && !nodeNames.has(node);
    return all.find(({ name, claim }) => name === id || claim === id) ?? all.find(isFormer);
  };
  const choose = options.partial ? findBackup : chooseBackup;
  const backup = await choose(client, backupName, (each) => savedIn(each) !== undefined, id);
  const saved = savedIn(backup)!;
  if (options.path?.startsWith("/") === false) throw new UsageError("--path must be an absolute path on the node");
  const path = options.path ? normalizeHostPath(options.path) : (named?.path ?? (volume && hostPathOfVolume(volume)));
  if (path === undefined)
    throw new UsageError(`cannot restore directly to ${id}; specify a directory on a node with --path`);
  if (isSystemPath(path)) throw new UsageError(`${path} is a system path; specify another directory with --path`);
  const ofVolume = volume && nodeNames.has(localVolumeNodeOf(volume)) ? localVolumeNodeOf(volume) : undefined;
  const node = options.node ?? named?.nodeName ?? ofVolume ?? saved.node;
  if (!isNodeReady(allNodes.find(({ metadata }) => metadata.name === node))) {
    throw new UsageError(`the node ${node} is not ready; choose another with --node`);
  }

  const usesPath = (pod: Pod) =>
    hostMountsOf(pod.spec).some((mount) => pathsOverlap(mount.path, path)) ||
    (volume !== undefined && options.path === undefined && usesVolume(pod, volume));
  const bare = (await client.list(pods, {})).items.find(
    (pod) => [node, saved.node].includes(pod.spec.nodeName!) && usesPath(pod) && controllerOf(pod) === undefined,
  );
  if (bare !== undefined && !options.force) {
    throw new UsageError(`the pod ${keyOf(bare)} has no controller to recreate it; delete it first, or pass --force`);
  }
  const text = `${hostPathId(node, path)} will be restored from ${describeBackup(backup)}, and its pods will restart. The current files will be set aside.\n`;
  const spec = {
    backupName: backup.metadata.name,
    node,
    hostPath: { source: saved.name, path },
    ...(options.partial && { partial: true }),
  };
  return {
    interaction: "confirm",
    describe: () => ({ text, data: spec }),
    async apply(print) {
      const restore = await runRestore(io, client, spec);
      if (restore.status!.phase === "Succeeded") await awaitStoppedPods(io, client, usesPath);
      return reportRestores(io, [restore], print, `restored ${describeBackup(backup)}: ${restore.status!.message}\n`);
    },
  };
}
