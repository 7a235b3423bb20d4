/** Checks what blocks a move of local volumes. Pure. */
import { controllerOf, isVolumeMoveFinished, keyOf, type VolumeGroup, type VolumeMove } from "#api/index.ts";

/** Returns the reason that the pods must not be deleted for the move, if any. */
export function volumeMoveBlockerOf({ pods }: VolumeGroup, { spec }: VolumeMove): string | undefined {
  for (const pod of pods) {
    const owner = controllerOf(pod);
    if (owner?.kind === "DaemonSet") return `the pod ${keyOf(pod)} of a DaemonSet uses it, and must stay on its node`;
    if (pod.spec?.volumes?.some(({ ephemeral }) => ephemeral) && !spec.force) {
      return `the pod ${keyOf(pod)} has an ephemeral volume, which would be deleted with it; allow that with --force`;
    }
    if (owner === undefined && !spec.force) {
      return `no controller would create the pod ${keyOf(pod)} again; delete it first, or allow that with --force`;
    }
  }
  return undefined;
}

/**
 * Returns a move that must finish before this one. Moves from the same node run one at a time, so that no volume is
 * part of two moves and each move sees the previous move's pods on their new node.
 */
export function precedingVolumeMoveOf(move: VolumeMove, all: readonly VolumeMove[]): VolumeMove | undefined {
  const rank = ({ metadata, status }: VolumeMove) =>
    `${(status?.phase ?? "Pending") === "Pending" ? 1 : 0} ${metadata.creationTimestamp} ${metadata.name}`;
  const shareNode = ({ spec, status }: VolumeMove) =>
    spec.sourceNodeName === move.spec.sourceNodeName || status?.targetNodeName === move.spec.sourceNodeName;
  return all.find(
    (other) =>
      other.metadata.name !== move.metadata.name &&
      !isVolumeMoveFinished(other) &&
      shareNode(other) &&
      rank(other) < rank(move),
  );
}
