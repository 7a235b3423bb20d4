/** Local volumes and snapshots lie on the disks of nodes. Their kubelets copy and delete them, asked through the API server. */
import {
  isLocalVolumeUsed,
  isReason,
  localFolderOf,
  type LocalKind,
  localNodeOf,
  type LocalTransfer,
} from "#api/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import type { PolicyRule } from "../controller.ts";
import { ifFound } from "../shared/writes.ts";

export interface Location {
  readonly nodeName: string;
  readonly kind: LocalKind;
  readonly folder: string;
  /** It is false for a volume that no pod has mounted yet. Such a volume is empty, and may have no folder. */
  readonly isUsed: boolean;
}

export const diskPermissions: readonly PolicyRule[] = [
  { apiGroups: [""], resources: ["nodes"], verbs: ["get"] },
  { apiGroups: [""], resources: ["nodes/proxy"], verbs: ["delete", "update"] },
];

export function locationOfVolume(volume: PersistentVolume): Location {
  return {
    nodeName: localNodeOf(volume),
    kind: "localVolumes",
    folder: localFolderOf(volume),
    isUsed: isLocalVolumeUsed(volume),
  };
}

/** The handle of a snapshot is `<node>/<name of its folder>`. */
export function locationOfSnapshot(snapshotHandle: string): Location {
  const [nodeName = "", folder = ""] = snapshotHandle.split("/");
  return { nodeName, kind: "localSnapshots", folder, isUsed: true };
}

type Place = Omit<Location, "isUsed">;

const pathOf = ({ nodeName, kind, folder }: Place): string =>
  `/api/v1/nodes/${encodeURIComponent(nodeName)}/proxy/${kind}/${encodeURIComponent(folder)}`;

async function put(client: Client, path: string, query: Readonly<Record<string, string>>): Promise<boolean> {
  const response = await client.raw(`${path}?${new URLSearchParams(query)}`, { method: "PUT" });
  await response.text();
  return response.status === 200;
}

/** Resolves with false while the copy is under way; the caller then calls again. The call is idempotent. */
export async function copyOnNode(
  client: Client,
  to: Place,
  { from, sizeBytes }: { readonly from: Location; readonly sizeBytes: number },
): Promise<boolean> {
  if (from.nodeName !== to.nodeName)
    throw new Error(`the source has moved to node ${from.nodeName}; ask for a new copy`);
  const query = { kind: from.kind, handle: from.folder, sizeBytes: String(sizeBytes), used: String(from.isUsed) };
  return put(client, pathOf(to), query);
}

/** Lets the node `reader` fetch the folder for a minute. The result says whether a pod still has the folder. */
export async function allowReader(client: Client, from: Place, reader: string): Promise<{ readonly isInUse: boolean }> {
  const response = await client.raw(`${pathOf(from)}/reader?node=${encodeURIComponent(reader)}`, { method: "PUT" });
  return (await response.json()) as { readonly isInUse: boolean };
}

/** Resolves with false while the pass is under way; the caller then calls again. */
export function transferToNode(client: Client, to: Place, { from, sizeBytes, pass }: LocalTransfer): Promise<boolean> {
  const { nodeName: node, address, port, folder } = from;
  const query = { node, address, port: String(port), folder, sizeBytes: String(sizeBytes), pass: String(pass) };
  return put(client, `${pathOf(to)}/transfer`, query);
}

export async function removeFromNode(client: Client, place: Place): Promise<void> {
  try {
    await (await client.raw(pathOf(place), { method: "DELETE" })).text();
  } catch (error) {
    // A node that only does not answer is tried again. If a deleted node ever returns, it reports the folder as unknown.
    const isNodeGone = async () => !(await ifFound(client.get(resourceReferences.nodes, { name: place.nodeName })));
    if (!isReason(error, "NotFound") || !(await isNodeGone())) throw error;
  }
}
