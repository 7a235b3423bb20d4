/** Finds the volumes and pods of a VolumeReplication. Pure. */
import {
  volumeHolderOf,
  isLocalVolumeUsed,
  isMountOnlyPod,
  isReplicatedDirectory,
  isVolumeMoveFinished,
  localDirectoryOf,
  localVolumeNodeOf,
  type LocalVolumeInventory,
  storageBytes,
  usesVolume,
  type VolumeHolder,
  type VolumeMove,
} from "#api/index.ts";
import type { PersistentVolume, Pod } from "#api/types/core.v1.ts";

export interface Member {
  readonly volume: PersistentVolume;
  readonly directory: string;
  readonly capacityBytes: number;
}

export interface ReplicationGroup {
  readonly members: readonly Member[];
  /** The pods that use a member, or will when they start. */
  readonly pods: readonly Pod[];
}

/** Returns where the volume's files are. A move changes the PersistentVolume before it has copied the last writes. */
export function sourceOf(volume: PersistentVolume, moves: readonly VolumeMove[]) {
  const holder = volumeHolderOf(volume);
  const move = moves.find(
    (each) => holder?.kind === "move" && each.metadata.name === holder.name && !isVolumeMoveFinished(each),
  );
  const moving = move?.status?.volumes?.find(({ name }) => name === volume.metadata.name);
  return moving
    ? { nodeName: move!.spec.sourceNodeName, directory: moving.sourceDirectory }
    : { nodeName: localVolumeNodeOf(volume), directory: localDirectoryOf(volume) };
}

/** Takes the namespace's volumes and pods. */
export function replicationGroupOf(
  nodeName: string,
  of: {
    readonly volumes: readonly PersistentVolume[];
    readonly pods: readonly Pod[];
    readonly moves: readonly VolumeMove[];
  },
): ReplicationGroup {
  const members = of.volumes
    .filter(isLocalVolumeUsed)
    .flatMap((volume): Member[] => {
      const source = sourceOf(volume, of.moves);
      if (source.nodeName !== nodeName || !isReplicatedDirectory(source.directory)) return [];
      return [{ volume, directory: source.directory, capacityBytes: storageBytes(volume.spec.capacity) }];
    })
    .toSorted(byDirectory);
  return { members, pods: of.pods.filter((pod) => uses(pod, members)) };
}

const uses = (pod: Pod, members: readonly Member[]): boolean => members.some(({ volume }) => usesVolume(pod, volume));

/** Splits the group into the volumes that share a pod, directly or through others. Each set is copied and fails over as one. */
export function setsOf({ members, pods }: ReplicationGroup): readonly ReplicationGroup[] {
  let sets = members.map((member) => [member]);
  for (const pod of pods.filter((each) => !isMountOnlyPod(each))) {
    const used = sets.filter((set) => uses(pod, set));
    sets = [...sets.filter((set) => !used.includes(set)), used.flat()];
  }
  // The order must not depend on that of the pods, because it ends up in the status.
  return sets
    .map((set) => ({ members: set.toSorted(byDirectory), pods: pods.filter((pod) => uses(pod, set)) }))
    .toSorted((a, b) => byDirectory(a.members[0]!, b.members[0]!));
}

export const unionOf = (sets: readonly ReplicationGroup[]): ReplicationGroup => ({
  members: sets.flatMap(({ members }) => members),
  pods: [...new Set(sets.flatMap(({ pods }) => pods))],
});

export const directoriesOf = ({ members }: ReplicationGroup): string[] => members.map(({ directory }) => directory);

/** Returns an operation, other than a failover, that holds one of the volumes. */
export const otherHolderOf = ({ members }: ReplicationGroup): VolumeHolder | undefined =>
  members.map(({ volume }) => volumeHolderOf(volume)).find((holder) => holder && holder.kind !== "failover");

const byDirectory = (a: Member, b: Member): number => a.directory.localeCompare(b.directory);

/** Returns the pods that a standby must accept. An ephemeral volume becomes a claim, so that it restricts their node. */
export const podsToPlace = ({ pods }: ReplicationGroup): readonly Pod[] =>
  pods
    .filter((pod) => !pod.metadata.deletionTimestamp && !isMountOnlyPod(pod))
    .map(({ metadata, spec }) => {
      const volumes = spec.volumes?.map((volume) =>
        volume.ephemeral
          ? { name: volume.name, persistentVolumeClaim: { claimName: `${metadata.name}-${volume.name}` } }
          : volume,
      );
      return { metadata, spec: { ...spec, volumes } };
    });

export const fencedDirectoriesOf = (inventory: LocalVolumeInventory | undefined): ReadonlySet<string> =>
  new Set(inventory?.spec.directories.filter(({ fenced }) => fenced).map(({ name }) => name));
