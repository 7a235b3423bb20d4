/** Adds the claims and volumes of a manifest to a snapshot. Pure. */
import type { PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import type { Snapshot } from "../plugins/plugin.ts";
import { annBindCompleted, waitsForFirstConsumer, type StorageLister } from "../storage/claims.ts";

export interface PlannedStorage {
  readonly claims: readonly PersistentVolumeClaim[];
  readonly volumes: readonly PersistentVolume[];
}

export function withPlannedStorage(snapshot: Snapshot, { claims, volumes }: PlannedStorage): Snapshot {
  const { storage } = snapshot;
  const planned = new Map(
    claims.map((claim) => {
      const key = `${claim.metadata.namespace}/${claim.metadata.name}`;
      return [key, waitsForFirstConsumer(claim, storage) ? claim : withVolume(claim)] as const;
    }),
  );
  const isFree = ({ spec }: PersistentVolume, storageClass: string) =>
    !spec?.claimRef && (spec?.storageClassName ?? "") === storageClass;
  const lister: StorageLister = {
    ...storage,
    claim: (key) => storage.claim(key) ?? planned.get(key),
    volume: (name) =>
      storage.volume(name) ?? volumes.find((each) => each.metadata.name === name) ?? placeholders.get(name),
    freeVolumes: (storageClass) => [
      ...storage.freeVolumes(storageClass),
      ...volumes.filter((each) => isFree(each, storageClass)),
    ],
  };
  return { ...snapshot, storage: lister };
}

/**
 * Placeholder for volumes that have yet to be provisioned. Their topology is unknown, so every node is assumed to have
 * access.
 */
const unprovisioned: PersistentVolume = { metadata: { name: "to be made", uid: "planned" }, spec: {} };
const placeholders = new Map([[unprovisioned.metadata.name, unprovisioned]]);

/** Returns the claim as it would be once its volume is provisioned. */
function withVolume(claim: PersistentVolumeClaim): PersistentVolumeClaim {
  const annotations = { ...claim.metadata.annotations, [annBindCompleted]: "yes" };
  const volumeName = claim.spec?.volumeName || unprovisioned.metadata.name;
  return { ...claim, metadata: { ...claim.metadata, annotations }, spec: { ...claim.spec, volumeName } };
}
