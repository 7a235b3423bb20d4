/** Tells which deleted claims can be brought back (docs/internals/undelete.md). Pure. */
import {
  type DeletedClaim,
  isLocalVolume,
  isLocalVolumeUsed,
  isNodeReady,
  type Manifest,
  parseLocation,
  type SavedClaim,
  savedClaimOf,
  volumeRecordOf,
} from "#api/index.ts";
import type { CoreClusterState } from "#api/problems/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import { awaitsStandby } from "#features/replication/api/awaits-standby.ts";

/** A deleted claim that has left a DeletedClaim, or a volume that is retained or waits for its standby. */
export interface FormerClaim extends SavedClaim {
  /** The UID that its volume had. */
  readonly id: string;
  readonly volume: Manifest<PersistentVolume>;
  /** `NODE/DIRECTORY`. Undefined unless the volume is local. */
  readonly location: string | undefined;
  readonly deletionTime: string;
  /** Undefined while the volume exists. */
  readonly record: DeletedClaim | undefined;
  /** `NodeDown`: the node had the files when it last reported. `Gone`: they have left it early. */
  readonly files: "Kept" | "NodeDown" | "AwaitsStandby" | "NodeRemoved" | "Gone" | "Erasing";
}

/** Returns the latest first. Leaves out those whose files another volume has. */
export function formerClaimsOf(state: CoreClusterState): readonly FormerClaim[] {
  const { deletedClaims = [], persistentVolumes = [], namespaces = [] } = state;
  const filesOf = fileStatesIn(state);
  const owners = new Map(
    persistentVolumes.filter(isLocalVolume).map((each) => [volumeRecordOf(each).current, each.metadata.uid]),
  );
  const deleted = deletedClaims.flatMap((record): readonly FormerClaim[] => {
    const { name: id, creationTimestamp: deletionTime = "", deletionTimestamp } = record.metadata;
    const { claim, namespaceUid, volume, directories } = record.spec;
    const location = volumeRecordOf(volume).current;
    if (!directories.includes(location) || (owners.get(location) ?? id) !== id) return [];
    const files = deletionTimestamp ? "Erasing" : filesOf(volume, location);
    return [{ id, claim, namespaceUid, volume, location, deletionTime, record, files }];
  });
  const released = persistentVolumes.filter((each) => isRetained(each) || awaitsStandby(each, state));
  const remaining = released.map((volume): FormerClaim => {
    const namespace = namespaces.find(({ metadata }) => metadata.name === volume.spec.claimRef?.namespace);
    const location = isLocalVolume(volume) ? volumeRecordOf(volume).current : undefined;
    return {
      ...savedClaimOf(volume, namespace),
      id: volume.metadata.uid,
      volume,
      location,
      deletionTime: volume.status?.lastPhaseTransitionTime ?? volume.metadata.creationTimestamp!,
      record: undefined,
      files: location === undefined ? "Kept" : isRetained(volume) ? filesOf(volume, location) : "AwaitsStandby",
    };
  });
  return [...deleted, ...remaining].toSorted((a, b) => b.deletionTime.localeCompare(a.deletionTime));
}

export const hasFiles = ({ files }: FormerClaim): boolean => ["Kept", "NodeDown", "AwaitsStandby"].includes(files);

const isRetained = ({ metadata, spec, status }: PersistentVolume): boolean =>
  status?.phase === "Released" && spec.persistentVolumeReclaimPolicy === "Retain" && !metadata.deletionTimestamp;

function fileStatesIn({ nodes = [], localVolumeInventories = [] }: CoreClusterState) {
  const nodesByName = new Map(nodes.map((node) => [node.metadata.name, node]));
  const present = new Set(
    localVolumeInventories.flatMap(({ metadata, spec }) =>
      spec.directories.flatMap(({ kind, name }) => (kind === "localVolumes" ? `${metadata.name}/${name}` : [])),
    ),
  );
  return (volume: Manifest<PersistentVolume>, location: string): FormerClaim["files"] => {
    const node = nodesByName.get(parseLocation(location).nodeName);
    if (node === undefined) return "NodeRemoved";
    if (isLocalVolumeUsed(volume) && !present.has(location)) return "Gone";
    return isNodeReady(node) ? "Kept" : "NodeDown";
  };
}
