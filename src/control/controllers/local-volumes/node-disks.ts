/**
 * Client for local volumes and snapshots on node disks. Kubelets copy and delete them on requests proxied through the
 * API server.
 */
import {
  isLocalVolumeUsed,
  isReason,
  localDirectoryOf,
  type LocalStorageKind,
  localVolumeNodeOf,
  type VolumeTransferRequest,
} from "#api/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import type { PolicyRule } from "../controller.ts";
import { undefinedIfNotFound } from "../shared/writes.ts";

export interface VolumeLocation {
  readonly nodeName: string;
  readonly kind: LocalStorageKind;
  readonly directory: string;
  /** False if no pod has mounted the volume yet. It is then empty, and its directory may not exist. */
  readonly isUsed: boolean;
}

export const localVolumePermissions: readonly PolicyRule[] = [
  { apiGroups: [""], resources: ["nodes"], verbs: ["get"] },
  { apiGroups: [""], resources: ["nodes/proxy"], verbs: ["delete", "update"] },
];

export function locationOfVolume(volume: PersistentVolume): VolumeLocation {
  return {
    nodeName: localVolumeNodeOf(volume),
    kind: "localVolumes",
    directory: localDirectoryOf(volume),
    isUsed: isLocalVolumeUsed(volume),
  };
}

/** A snapshot handle has the form `<node>/<directory name>`. */
export function locationOfSnapshot(snapshotHandle: string): VolumeLocation {
  const [nodeName = "", directory = ""] = snapshotHandle.split("/");
  return { nodeName, kind: "localSnapshots", directory, isUsed: true };
}

type DiskLocation = Omit<VolumeLocation, "isUsed">;

const pathOf = ({ nodeName, kind, directory }: DiskLocation): string =>
  `/api/v1/nodes/${encodeURIComponent(nodeName)}/proxy/${kind}/${encodeURIComponent(directory)}`;

async function put(client: Client, path: string, query: Readonly<Record<string, string>>): Promise<boolean> {
  const response = await client.raw(`${path}?${new URLSearchParams(query)}`, { method: "PUT" });
  await response.text();
  return response.status === 200;
}

/** Returns false while the copy is in progress. The call is idempotent, so repeat it until it returns true. */
export async function copyVolumeOnNode(
  client: Client,
  to: DiskLocation,
  { from, sizeBytes }: { readonly from: VolumeLocation; readonly sizeBytes: number },
): Promise<boolean> {
  if (from.nodeName !== to.nodeName)
    throw new Error(`the source has moved to node ${from.nodeName}; request a new copy`);
  const query = { kind: from.kind, handle: from.directory, sizeBytes: String(sizeBytes), used: String(from.isUsed) };
  return put(client, pathOf(to), query);
}

/** Allows the node `reader` to fetch the directory for one minute, and reports whether a pod is still using it. */
export async function grantVolumeRead(
  client: Client,
  from: DiskLocation,
  reader: string,
): Promise<{ readonly isInUse: boolean }> {
  const response = await client.raw(`${pathOf(from)}/reader?node=${encodeURIComponent(reader)}`, { method: "PUT" });
  return (await response.json()) as { readonly isInUse: boolean };
}

/** Returns false while the transfer pass is in progress. Repeat the call until it returns true. */
export function transferVolumeToNode(
  client: Client,
  to: DiskLocation,
  { from, sizeBytes, pass }: VolumeTransferRequest,
): Promise<boolean> {
  const { nodeName: node, address, port, directory } = from;
  const query = { node, address, port: String(port), directory, sizeBytes: String(sizeBytes), pass: String(pass) };
  return put(client, `${pathOf(to)}/transfer`, query);
}

export async function removeVolumeFromNode(client: Client, location: DiskLocation): Promise<void> {
  try {
    await (await client.raw(pathOf(location), { method: "DELETE" })).text();
  } catch (error) {
    // Retry if the node is unreachable, but give up if the Node was deleted. If a deleted node ever rejoins, it reports
    // the leftover directory as belonging to no known volume.
    const isNodeGone = async () =>
      !(await undefinedIfNotFound(client.get(resourceReferences.nodes, { name: location.nodeName })));
    if (!isReason(error, "NotFound") || !(await isNodeGone())) throw error;
  }
}
