/**
 * Keeps the standby's copy of a volume that was given other files, such as from a backup, while its own were lost. That
 * copy may be the only one with the latest writes, and the standby would delete it as unused.
 */
import { changeVolume } from "#api/client/index.ts";
import {
  formerDirectoriesOf,
  keepCopy,
  newVolumeDirectoryName,
  storageBytes,
  supportsReplicatedVolumes,
} from "#api/index.ts";
import { callKubelet } from "#api/kubelet/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import { standbyRoutes, standbysOf, type VolumeReplication } from "../api/index.ts";
import { lostDirectoriesOn, type LostDirectory } from "../api/lost-files.ts";
import { describeFailure } from "./cycles.ts";
import { isResponding } from "./plan.ts";
import type { ReplicatorContext } from "./replicator.ts";

type Context = Pick<ReplicatorContext, "world" | "client" | "nodes">;

/**
 * Checks each standby once for each lost directory. Never rejects.
 *
 * @param volumes the namespace's volumes
 * @returns the standbys that may still have such a copy, each with the reason, and the fields for the status
 */
export async function keepNewerCopies(
  context: Context,
  replication: VolumeReplication | undefined,
  volumes: readonly PersistentVolume[],
) {
  const all = replication ? lostDirectoriesOn(replication, volumes) : [];
  const lost = all.filter(({ directory }) => !replication!.status?.checkedDirectories?.includes(directory));
  const unchecked = new Map<string, string>();
  for (const standby of lost.length === 0 ? [] : nodesToCheck(context, replication!)) {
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
  };
  return { unchecked, progress };
}

/** After a cluster restore, the status is as old as the backup, so the copy may be on a node that it does not name. */
function nodesToCheck({ nodes }: Context, replication: VolumeReplication): readonly string[] {
  const standbys = standbysOf(replication).filter((each) => nodes.get(each));
  if (standbysOf(replication).length === 0 || replication.status?.uncheckedStandbys) return standbys;
  const others = [...nodes.list()]
    .filter(supportsReplicatedVolumes)
    .map(({ metadata }) => metadata.name)
    .filter((name) => name !== replication.spec.nodeName);
  return [...new Set([...standbys, ...others])];
}

/** Turns the copies of those files into directories, which their volumes then list as newer files. Idempotent. */
async function setNewerCopiesAside(
  context: Context,
  { metadata: { name } }: VolumeReplication,
  { standby, lost }: { readonly standby: string; readonly lost: readonly LostDirectory[] },
): Promise<void> {
  const { copy } = await callKubelet(context, standby, standbyRoutes.state, { name });
  for (const { volume, directory } of lost) {
    const snapshot = copy?.snapshots.find((each) => each.directory === directory);
    if (snapshot === undefined) continue;
    const { directory: sourceDirectory, generation } = snapshot;
    const targetDirectory = newVolumeDirectoryName(volume, generation.slice(0, 8), true);
    const id = `${standby}/${targetDirectory}`;
    if (formerDirectoriesOf(volume, "newerFiles").includes(id)) continue;

    const promoted = {
      sourceDirectory,
      targetDirectory,
      generation,
      capacityBytes: storageBytes(volume.spec.capacity),
    };
    await callKubelet(context, standby, standbyRoutes.promote, { name, volumes: [promoted] });
    const kept = { location: id, mayBeNewer: true, cause: "found", dataTime: copy!.copyTime } as const;
    await changeVolume(context.client, volume, (record) => keepCopy(record, kept));
  }
}
