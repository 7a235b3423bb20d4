/**
 * Keeps a standby's copy that has writes which its volume lacks, and that the next cycle would delete: the volume was
 * given other files while its own were lost, or its node has gone back in time.
 */
import { changeVolume } from "#api/client/index.ts";
import {
  type FormerCopy,
  keepCopy,
  keepNewerCopy,
  newVolumeDirectoryName,
  storageBytes,
  supportsReplicatedVolumes,
  volumeRecordOf,
} from "#api/index.ts";
import { callKubelet, type KubeletCaller } from "#api/kubelet/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import {
  isAncestor,
  standbyRoutes,
  standbysOf,
  type VolumeCopy,
  volumeCopyOf,
  type VolumeReplication,
  type VolumeReplicationStatus,
} from "../api/index.ts";
import { lostDirectoriesOn, type LostDirectory } from "../api/lost-files.ts";
import { describeFailure, type NodeContext } from "./context.ts";
import { isResponding } from "./plan.ts";

/**
 * Checks each standby once for each lost directory. Never rejects.
 *
 * @param volumes the namespace's volumes
 * @returns the standbys that may still have such a copy, each with the reason, and the fields for the status
 */
export async function keepNewerCopies(
  context: NodeContext,
  replication: VolumeReplication | undefined,
  volumes: readonly PersistentVolume[],
) {
  const all = replication ? lostDirectoriesOn(replication, volumes) : [];
  const lost = all.filter(({ directory }) => !replication!.status?.checkedDirectories?.includes(directory));
  const promoted = lost.flatMap(
    ({ directory }) => replication!.status?.promotedVolumes?.find((each) => each.sourceDirectory === directory) ?? [],
  );
  const isRestored = promoted.length < lost.length;
  const unchecked = new Map<string, string>();
  for (const standby of lost.length === 0 ? [] : nodesToCheck(context, replication!, isRestored)) {
    try {
      if (!isResponding(context.nodes.get(standby))) throw new Error("the node does not respond");
      await setNewerCopiesAside(context, replication!, { standby, lost });
    } catch (error) {
      unchecked.set(standby, `cannot keep the copy of a restored volume on ${standby}: ${describeFailure(error)}`);
    }
  }

  const checked = all.filter((each) => unchecked.size === 0 || !lost.includes(each));
  const progress = {
    uncheckedStandbys: unchecked.size > 0 ? [...unchecked.keys()] : undefined,
    checkedDirectories: checked.length > 0 ? checked.map(({ directory }) => directory) : undefined,
    promotedVolumes: unchecked.size > 0 && promoted.length > 0 ? promoted : undefined,
  };
  return { unchecked, progress };
}

/** After a cluster restore, the status is as old as the backup, so the copy may be on a node that it does not name. */
function nodesToCheck({ nodes }: NodeContext, replication: VolumeReplication, isRestored: boolean): readonly string[] {
  const standbys = standbysOf(replication).filter((each) => nodes.get(each));
  if (!isRestored || standbysOf(replication).length === 0 || replication.status?.uncheckedStandbys) return standbys;
  const others = [...nodes.list()]
    .filter(supportsReplicatedVolumes)
    .map(({ metadata }) => metadata.name)
    .filter((name) => name !== replication.spec.nodeName);
  return [...new Set([...standbys, ...others])];
}

/** Turns the copies of those files into directories, which their volumes then list as newer files. Idempotent. */
async function setNewerCopiesAside(
  context: NodeContext,
  { metadata: { name }, status }: VolumeReplication,
  { standby, lost }: { readonly standby: string; readonly lost: readonly LostDirectory[] },
): Promise<void> {
  const { copy } = await callKubelet(context, standby, standbyRoutes.state, { name });
  for (const { volume, directory } of lost) {
    const found = volumeCopyOf(copy, directory);
    if (found === undefined || isSuperseded(found, status!) || isCopySetAside(volume, standby, found)) continue;
    const kept = await setCopyAside(context, { name, standby }, volume, found);
    await changeVolume(context.client, volume, (record) => keepCopy(record, kept));
  }
}

/** Reports whether the copy that took over has all the writes of this one. */
function isSuperseded(copy: VolumeCopy, { promotedVolumes, lineage }: VolumeReplicationStatus): boolean {
  const promoted = promotedVolumes?.find(({ sourceDirectory }) => sourceDirectory === copy.directory);
  if (promoted?.generation === copy.generation) return true;
  return copy.copyTime < (promoted?.copyTime ?? "") && (lineage === undefined || isAncestor(lineage, copy.generation));
}

/**
 * Keeps a copy that is newer than the files on the primary, and holds the volume until a user has chosen. Idempotent.
 *
 * @param of `at` is the location of the primary's files
 */
export async function keepRewoundCopy(
  caller: KubeletCaller & NodeContext,
  of: { readonly name: string; readonly standby: string; readonly at: string },
  volume: PersistentVolume,
  copy: VolumeCopy,
): Promise<void> {
  const kept = await setCopyAside(caller, of, volume, copy);
  await changeVolume(caller.client, volume, (record) => keepNewerCopy(record, kept, of.at));
}

export const isCopySetAside = (volume: PersistentVolume, standby: string, copy: VolumeCopy): boolean =>
  volumeRecordOf(volume).former.some(({ location }) => location === `${standby}/${directoryFor(volume, copy)}`);

async function setCopyAside(
  caller: KubeletCaller,
  { name, standby }: { readonly name: string; readonly standby: string },
  volume: PersistentVolume,
  copy: VolumeCopy,
): Promise<FormerCopy> {
  const { directory: sourceDirectory, generation, copyTime: dataTime } = copy;
  const targetDirectory = directoryFor(volume, copy);
  const volumes = [{ sourceDirectory, targetDirectory, generation, capacityBytes: storageBytes(volume.spec.capacity) }];
  await callKubelet(caller, standby, standbyRoutes.promote, { name, volumes });
  return { location: `${standby}/${targetDirectory}`, mayBeNewer: true, cause: "found", dataTime };
}

const directoryFor = (volume: PersistentVolume, { generation }: VolumeCopy): string =>
  newVolumeDirectoryName(volume, generation.slice(0, 8), true);
