/**
 * Volumes that any node can reach but only one node may write to. Kubernetes enforces this only through attachments, so
 * the scheduler, the node controller and the problem rules share these helpers.
 *
 * @see docs/internals/volumes.md#one-writer-for-a-readwriteonce-volume
 */
import type { PersistentVolume, PersistentVolumeClaim, Pod } from "../../types/core.v1.ts";
import { notReadyTaint, unreachableTaint } from "../core/v1/pod/default-tolerations.ts";
import { isLocalVolume } from "./local-volumes.ts";

/** The taint with which a user declares that a node is powered off. */
export const outOfServiceTaint = "node.kubernetes.io/out-of-service";

export const nodeDownTaints: ReadonlySet<string> = new Set([notReadyTaint, unreachableTaint, outOfServiceTaint]);

/** Finds the claims and volumes of a cluster. The key of a claim is `namespace/name`. */
export interface VolumeLookup {
  readonly claim: (key: string) => PersistentVolumeClaim | undefined;
  readonly volume: (name: string) => PersistentVolume | undefined;
}

/** Returns the volume of a ReadWriteOnce or ReadWriteOncePod claim, unless its files exist on one node only. */
export function singleWriterVolumeOf(claimKey: string, lookup: VolumeLookup): PersistentVolume | undefined {
  const { accessModes = [], volumeName = "" } = lookup.claim(claimKey)?.spec ?? {};
  if (accessModes.includes("ReadWriteMany") || accessModes.every((mode) => mode === "ReadOnlyMany")) return undefined;
  const volume = lookup.volume(volumeName);
  return volume && !isLocalVolume(volume) && !volume.spec?.local && !volume.spec?.hostPath ? volume : undefined;
}

/** Excludes ephemeral volumes, which no other pod uses. */
export function singleWriterVolumesOf({ metadata, spec }: Pod, lookup: VolumeLookup): readonly PersistentVolume[] {
  return (spec?.volumes ?? []).flatMap(({ persistentVolumeClaim: claim }) =>
    claim ? (singleWriterVolumeOf(`${metadata.namespace}/${claim.claimName}`, lookup) ?? []) : [],
  );
}

const networkFileSystems = /^(nfs4?|cifs|smb3?|ceph(fs)?|glusterfs|lustre|juicefs|seaweedfs|9p|virtiofs|fuse.*)$/;

/**
 * Reports whether the volume is safe to use elsewhere once fencing has killed its pod. It is not if it declares a disk
 * file system such as ext4: the old node's kernel keeps writing while it is mounted, and an unreachable node cannot
 * confirm the unmount.
 */
export function isFenceable({ spec }: PersistentVolume): boolean {
  const fsType = spec?.csi?.fsType;
  return spec?.volumeMode === "Block" || !fsType || networkFileSystems.test(fsType);
}
