/** Resolves a new local volume's data source: another PVC or a snapshot in the same namespace. */
import {
  isBoundTo,
  isLocalVolume,
  localVolumeDriver,
  snapshotGroup,
  snapshotResources,
  storageBytes,
} from "#api/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { undefinedIfNotFound } from "../shared/writes.ts";
import { snapshotContentNameOf } from "../volumesnapshot/plan.ts";
import { type VolumeLocation, locationOfSnapshot, locationOfVolume } from "./node-disks.ts";

export interface VolumeDataSource {
  /** `localVolumes/<volume>` or `localSnapshots/<directory>`. */
  readonly name: string;
  readonly location: VolumeLocation;
  readonly sizeBytes: number;
}

/** Resolves the PVC's `dataSourceRef`. Returns a message instead if the source cannot be used right now. */
export async function findVolumeDataSource(
  client: Client,
  { metadata, spec }: PersistentVolumeClaim,
): Promise<VolumeDataSource | string> {
  const { apiGroup = "", kind, name, namespace } = spec.dataSourceRef!;
  if (namespace && namespace !== metadata.namespace) return "a data source must be in the namespace of the claim";
  const key = { namespace: metadata.namespace, name };
  const isClaim = apiGroup === "" && kind === "PersistentVolumeClaim";
  const isSnapshot = apiGroup === snapshotGroup && kind === "VolumeSnapshot";
  if (!isClaim && !isSnapshot) return `waiting for a volume populator for ${kind} ${JSON.stringify(name)}`;
  const found = await (isClaim ? findVolume : findSnapshot)(client, key);
  if (typeof found === "string") return `the data source, ${kind} ${JSON.stringify(name)}, ${found}`;
  const isLargeEnough = storageBytes(spec.resources?.requests) >= found.sizeBytes;
  return isLargeEnough ? found : `the claim must request at least the ${found.sizeBytes} bytes of its data source`;
}

type Key = { readonly namespace: string; readonly name: string };

async function findVolume(client: Client, key: Key): Promise<VolumeDataSource | string> {
  const claim = await undefinedIfNotFound(client.get(resourceReferences.persistentVolumeClaims, key));
  if (!claim || claim.metadata.deletionTimestamp) return "does not exist";
  const name = claim.status?.phase === "Bound" ? claim.spec?.volumeName : undefined;
  const volume = name && (await undefinedIfNotFound(client.get(resourceReferences.persistentVolumes, { name })));
  if (!volume || !isBoundTo(volume, claim)) return "is not bound yet";
  if (!isLocalVolume(volume)) return "is not a local volume";
  return {
    name: `localVolumes/${name}`,
    location: locationOfVolume(volume),
    sizeBytes: storageBytes(volume.spec.capacity),
  };
}

async function findSnapshot(client: Client, key: Key): Promise<VolumeDataSource | string> {
  const snapshot = await undefinedIfNotFound(client.get(snapshotResources.snapshots, key));
  if (!snapshot) return "does not exist";
  const content = await undefinedIfNotFound(
    client.get(snapshotResources.contents, { name: snapshotContentNameOf(snapshot) }),
  );
  const isOwn = content !== undefined && content.spec.volumeSnapshotRef.uid === snapshot.metadata.uid;
  if (!isOwn || !content.status?.readyToUse) return "is not ready yet";
  if (content.spec.driver !== localVolumeDriver) return "is not a snapshot of a local volume";
  const location = locationOfSnapshot(content.status.snapshotHandle!);
  return { name: `localSnapshots/${location.directory}`, location, sizeBytes: Number(content.status.restoreSize ?? 0) };
}
