/** The directories that hold local volumes, and those that belong to no volume. */
import { type Client, listIfServed, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { deletedClaims, localVolumeInventories, snapshotResources, volumeMoves } from "#api/index.ts";
import { UsageError } from "#cli/index.ts";
import { backups, restores } from "#features/backup/api/index.ts";
import { volumeReplications } from "#features/replication/api/index.ts";
import {
  directoryIdOf,
  volumeOverviewOf,
  type UnknownDirectory,
  type VolumeOverview,
  type VolumeState,
} from "../problems/overview.ts";

export const readVolumeOverview = async (client: Client): Promise<VolumeOverview> =>
  volumeOverviewOf(await readVolumes(client));

/**
 * Reads the inventories first. A directory is created after the API object of its volume, move or restore, so this
 * order never reports a new directory as unknown.
 */
export async function readVolumes(client: Client): Promise<VolumeState> {
  const { items: inventories } = await client.list(localVolumeInventories, {});
  const { items: moves } = await client.list(volumeMoves, {});
  const { items: restoring } = await client.list(restores, {});
  // The servers may be older than this command.
  const replications = await undefinedIfNotFound(client.list(volumeReplications, {}));
  const [volumes, nodes, made, contents] = await Promise.all([
    client.list(resourceReferences.persistentVolumes, {}),
    client.list(resourceReferences.nodes, {}),
    client.list(backups, {}),
    undefinedIfNotFound(client.list(snapshotResources.contents, {})),
  ]);
  return {
    // Likewise, a DeletedClaim is created before its volume is deleted.
    deletedClaims: await listIfServed(client, deletedClaims),
    localVolumeInventories: inventories,
    volumeMoves: moves,
    restores: restoring,
    volumeReplications: replications?.items ?? [],
    backups: made.items,
    persistentVolumes: volumes.items,
    nodes: nodes.items,
    ...(contents && { volumeSnapshotContents: contents.items }),
  };
}

/** Throws unless `NODE/DIRECTORY` is a directory that belongs to no volume or snapshot. */
export function findUnknownDirectory({ volumes, unknown }: VolumeOverview, location: string): UnknownDirectory {
  const directory = unknown.find((each) => directoryIdOf(each) === location);
  if (directory !== undefined) return directory;
  const owner = volumes.find(({ nodeName, directory: name }) => directoryIdOf({ nodeName, name }) === location);
  if (owner === undefined)
    throw new UsageError(
      `${location} is not a set-aside or unknown directory; write NODE/DIRECTORY as "agent volume list" shows it`,
    );
  const { metadata, spec, status } = owner.volume;
  const release = `"agent delete persistentvolume ${metadata.name}"`;
  const advice =
    spec.persistentVolumeReclaimPolicy !== "Retain"
      ? 'to erase it, delete its claim, and run "agent erase pvc NAME"'
      : status?.phase === "Bound"
        ? `to release it, delete the claim ${spec.claimRef?.name}, and run ${release}`
        : `to release it, run ${release}`;
  throw new UsageError(`${location} belongs to the volume ${metadata.name}; ${advice}`);
}
