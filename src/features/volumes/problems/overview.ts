/** Compares the local PersistentVolumes with the directories that exist on the nodes. */
import { isVolumeMoveFinished, type LocalDirectory } from "#api/bundled/index.ts";
import {
  findCondition,
  formerDirectoriesOf,
  isLocalVolume,
  isLocalVolumeUsed,
  keyOf,
  localDirectoryOf,
  localVolumeNodeOf,
  volumeHolderOf,
  volumeRecordOf,
} from "#api/index.ts";
import type { Node, PersistentVolume } from "#api/types/core.v1.ts";
import { type BackupSource, latestCopyOf } from "#features/backup/api/backup-sources.ts";
import { isRestoreFinished, latestVolumeCopies, backupTimeOf } from "#features/backup/api/backups.ts";
import type { BackupState } from "#features/backup/problems/index.ts";
import { backupSourcesOf } from "#features/backup/problems/summary.ts";
import {
  replicationFor,
  replicationNameOfVolume,
  type VolumeReplication,
  type VolumeReplicationStatus,
} from "#features/replication/api/volume-replication.ts";
import type { ReplicationState } from "#features/replication/problems/index.ts";
import { getKey } from "#lib/base/index.ts";

export type VolumeState = BackupState & ReplicationState;

export interface InspectedVolume {
  readonly volume: PersistentVolume;
  readonly nodeName: string;
  readonly directory: string;
  /**
   * - `New`: no pod has mounted the volume yet.
   * - `Conflict`: another directory has newer files, and the user has to choose.
   * - `Restoring`: its files are missing or unreachable, and a Restore is in progress.
   * - `Missing`: its node is ready but does not have the directory.
   * - `NodeLost`: its node is deleted or not ready.
   */
  readonly state: "Present" | "New" | "Moving" | "Conflict" | "Restoring" | "Missing" | "NodeLost";
  /** When the node became unready. Undefined if the Node was deleted. */
  readonly nodeLostAt?: string | undefined;
  /** Time of the newest backup, if any. */
  readonly backupTime: string | undefined;
  /** With the condition of this volume. */
  readonly replication: VolumeReplication | undefined;
  /** The first files that cannot be read. */
  readonly damage: string | undefined;
}

/** A directory on a node that belongs to no volume, snapshot, move or restore. */
export interface UnknownDirectory extends LocalDirectory {
  /** Whether a restore or an import has deliberately kept these files of a volume that still exists. */
  readonly isSetAside?: boolean;
  /** Whether a restore replaced these files while they were unreachable, so that nobody has seen what they add. */
  readonly hasNewerFiles?: boolean;
  /** Whether these are intact files of a volume whose current ones are damaged or older. */
  readonly isNeeded?: boolean;
  /** Whether these are files of a deleted claim, which are erased when they expire. */
  readonly isDeleted?: boolean;
  /** Unknown if the cluster has lost the claim's record. */
  readonly expirationTime?: string | undefined;
  readonly nodeName: string;
}

export interface VolumeOverview {
  readonly volumes: readonly InspectedVolume[];
  readonly unknown: readonly UnknownDirectory[];
}

/**
 * Returns an empty survey if a required list is missing from `state`. Snapshots are omitted if `volumeSnapshotContents`
 * is missing.
 */
export function volumeOverviewOf(state: VolumeState): VolumeOverview {
  const { persistentVolumes, localVolumeInventories, volumeMoves, nodes, volumeSnapshotContents } = state;
  if (!persistentVolumes || !localVolumeInventories || !volumeMoves || !nodes) return { volumes: [], unknown: [] };
  const directories = localVolumeInventories.flatMap(({ metadata, spec }) =>
    spec.directories.map((directory): UnknownDirectory => ({ ...directory, nodeName: metadata.name })),
  );
  const present = new Map(
    directories.filter(({ kind }) => kind === "localVolumes").map((each) => [directoryIdOf(each), each]),
  );
  const nodesByName = new Map(nodes.map((node) => [node.metadata.name, node]));
  const copies = latestVolumeCopies(state.backups ?? []);
  const restores = (state.restores ?? []).filter((each) => !isRestoreFinished(each));
  const restoring = new Set(
    restores
      .filter(({ status }) => status?.phase === "Restoring")
      .flatMap(({ spec }) => (spec.volumes ?? []).map(({ volumeName }) => volumeName)),
  );
  const replications = new Map<string | undefined, VolumeReplication>(
    state.volumeReplications?.map((each) => [each.metadata.name, each]),
  );
  const volumes = persistentVolumes.filter(isLocalVolume).map((volume): InspectedVolume => {
    const nodeName = localVolumeNodeOf(volume);
    const directory = localDirectoryOf(volume);
    const listed = present.get(directoryIdOf({ nodeName, name: directory }));
    const found = stateOf(volume, nodesByName.get(nodeName), listed !== undefined);
    const replication = replications.get(replicationNameOfVolume(volume));
    const isRestoring = !["Present", "Conflict"].includes(found.state) && restoring.has(volume.metadata.name);
    const copy = latestCopyOf(volume, copies);
    return {
      volume,
      nodeName,
      directory,
      ...found,
      ...(isRestoring && { state: "Restoring" }),
      backupTime: copy && backupTimeOf(copy.backup),
      replication: replication && replicationFor(replication, volume.metadata.name),
      damage: listed?.damage,
    };
  });

  const moving = volumeMoves
    .filter((move) => !isVolumeMoveFinished(move))
    .flatMap(({ spec, status }) =>
      (status?.volumes ?? []).flatMap((each) => [
        `${spec.sourceNodeName}/${each.sourceDirectory}`,
        `${status!.targetNodeName}/${each.targetDirectory}`,
      ]),
    );
  const restored = restores.flatMap(({ status }) =>
    (status?.directories ?? []).map((name) => `${status!.node}/${name}`),
  );
  const promoted = (state.volumeReplications ?? []).flatMap(({ status }) =>
    (status?.promotion?.volumes ?? []).map(({ targetDirectory }) => `${status!.standby}/${targetDirectory}`),
  );
  const setAside = new Set(persistentVolumes.flatMap((each) => formerDirectoriesOf(each, "setAside")));
  const newer = new Map(
    persistentVolumes.flatMap((each) => formerDirectoriesOf(each, "newerFiles").map((id) => [id, each] as const)),
  );
  const needed = new Set(
    volumes
      .filter(({ state: each, damage }) => each === "Conflict" || damage !== undefined)
      .flatMap(({ volume }) => volumeRecordOf(volume).former.map(({ location }) => location)),
  );
  const formerClaimOf = (directory: UnknownDirectory) => {
    const claim = newer.get(directoryIdOf(directory))?.spec.claimRef;
    return claim && { claim: `${claim.namespace}/${claim.name}` };
  };
  const isSetAside = (directory: UnknownDirectory) =>
    setAside.has(directoryIdOf(directory)) ||
    persistentVolumes.some(({ metadata }) => metadata.name === directory.setAsideFrom);
  const deleted = new Map(
    state.deletedClaims?.flatMap(({ spec }) => spec.directories.map((id) => [id, spec] as const)),
  );
  const deletionOf = (directory: UnknownDirectory) => {
    if (isSetAside(directory) || newer.has(directoryIdOf(directory))) return undefined;
    const { claim, expirationTime } = deleted.get(directoryIdOf(directory)) ?? {};
    if (claim) return { isDeleted: true, claim: keyOf(claim), expirationTime };
    return directory.deletedAt === undefined ? undefined : { isDeleted: true };
  };
  const known = {
    localVolumes: new Set([
      ...volumes.map(({ nodeName, directory }) => directoryIdOf({ nodeName, name: directory })),
      ...moving,
      ...restored,
      ...promoted,
    ]),
    localSnapshots:
      volumeSnapshotContents &&
      new Set(volumeSnapshotContents.map(({ spec, status }) => status?.snapshotHandle ?? spec.source.snapshotHandle)),
  };
  return {
    volumes,
    unknown: directories
      .filter((directory) => getKey(known, directory.kind)?.has(directoryIdOf(directory)) === false)
      .map((directory) => ({
        ...directory,
        ...formerClaimOf(directory),
        ...deletionOf(directory),
        isSetAside: isSetAside(directory),
        hasNewerFiles: newer.has(directoryIdOf(directory)),
        isNeeded: needed.has(directoryIdOf(directory)) && directory.damage === undefined,
      })),
  };
}

/** A row in `agent volume list` and on the dashboard. */
export interface VolumeListRow {
  /** `namespace/name`. */
  readonly claim: string | undefined;
  /** Absent for an unknown directory. */
  readonly volume?: string | undefined;
  readonly node: string;
  readonly directory: string;
  /** A quantity, such as `10Gi`. */
  readonly capacity: string | undefined;
  readonly backupTime?: string | undefined;
  /** When the files of a deleted claim are erased. */
  readonly expirationTime?: string | undefined;
  /**
   * `HostPath`, `Mounted` and `Block` are BackupSource types. For these, `directory` is the path, or the volume name if
   * there is no path.
   */
  readonly state:
    | InspectedVolume["state"]
    | "SetAside"
    | "NewerFiles"
    | "Deleted"
    | "Unknown"
    | "UnknownSnapshot"
    | "HostPath"
    | "Mounted"
    | "Block";
  /** The argument for `agent volume include` and `exclude`. Absent for an unknown directory. */
  readonly source?: string | undefined;
  readonly backup?: BackupSource["decision"] | undefined;
  /** Only for a replicated volume. `name` is that of its VolumeReplication. */
  readonly replication?: ({ readonly name: string } & Partial<Omit<VolumeReplicationStatus, "promotion">>) | undefined;
}

/** Returns local volumes, unknown directories and all other storage that pods write to, sorted by claim. */
export function volumeListRows(state: VolumeState): readonly VolumeListRow[] {
  const { volumes, unknown } = volumeOverviewOf(state);
  const sources = backupSourcesOf(state);
  const sourcesByName = new Map(sources.map((source) => [source.name, source]));
  const copies = latestVolumeCopies(state.backups ?? []);
  const others = sources.flatMap(({ id, name, type, decision, nodeName, path, volume }): readonly VolumeListRow[] => {
    if (type === "Local") return [];
    const copy = copies.get(name);
    const row = { claim: volume && id, volume: volume && name, node: nodeName, directory: path ?? name, state: type };
    const capacity = volume?.spec.capacity?.["storage"];
    return [{ ...row, capacity, source: id, backup: decision, backupTime: copy && backupTimeOf(copy.backup) }];
  });
  const rows = [
    ...others,
    ...volumes.map(
      ({ volume: { metadata, spec }, nodeName, directory, state, backupTime, replication }): VolumeListRow => ({
        claim: spec.claimRef && `${spec.claimRef.namespace}/${spec.claimRef.name}`,
        volume: metadata.name,
        node: nodeName,
        directory,
        capacity: spec.capacity?.["storage"],
        backupTime,
        state,
        source: sourcesByName.get(metadata.name)?.id,
        backup: sourcesByName.get(metadata.name)?.decision,
        replication: replication && summarize(replication),
      }),
    ),
    ...unknown.map((each): VolumeListRow => ({
      claim: each.claim,
      node: each.nodeName,
      directory: each.name,
      capacity: each.capacityBytes?.toString(),
      expirationTime: each.expirationTime,
      state: stateOfDirectory(each),
    })),
  ];
  return rows.toSorted((a, b) => (a.claim ?? "").localeCompare(b.claim ?? ""));
}

function stateOfDirectory({ kind, isSetAside, hasNewerFiles, isDeleted }: UnknownDirectory): VolumeListRow["state"] {
  if (isSetAside) return "SetAside";
  if (hasNewerFiles) return "NewerFiles";
  if (isDeleted) return "Deleted";
  return kind === "localVolumes" ? "Unknown" : "UnknownSnapshot";
}

function summarize({ metadata: { name }, status }: VolumeReplication): VolumeListRow["replication"] {
  if (status === undefined) return { name };
  const { phase, standby, failover, copyTime, message } = status;
  return { name, phase, standby, failover, copyTime, message };
}

/** Returns `NODE/DIRECTORY`, the form used by commands and by local snapshot handles. */
export const directoryIdOf = ({ nodeName, name }: Pick<UnknownDirectory, "nodeName" | "name">): string =>
  `${nodeName}/${name}`;

function stateOf(
  volume: PersistentVolume,
  node: Node | undefined,
  isPresent: boolean,
): Pick<InspectedVolume, "state" | "nodeLostAt"> {
  const holder = volumeHolderOf(volume);
  if (holder?.kind === "conflict") return { state: "Conflict" };
  const ready = findCondition(node?.status?.conditions, "Ready");
  if (ready?.status !== "True") {
    return { state: "NodeLost", nodeLostAt: ready?.lastTransitionTime ?? node?.metadata.creationTimestamp };
  }
  if (holder) return { state: "Moving" };
  if (isPresent) return { state: "Present" };
  return { state: isLocalVolumeUsed(volume) ? "Missing" : "New" };
}
