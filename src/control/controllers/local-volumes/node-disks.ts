/** Local volumes and snapshots lie on the disks of nodes. Their kubelets copy and delete them, asked through the API server. */
import { isReason, type LocalCopy, type LocalKind, localVolumeDriver } from "#api/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import type { PolicyRule } from "../controller.ts";
import { ifFound } from "../shared/writes.ts";

export interface Location {
  readonly nodeName: string;
  readonly kind: LocalKind;
  readonly handle: string;
}

export const diskPermissions: readonly PolicyRule[] = [
  { apiGroups: [""], resources: ["nodes"], verbs: ["get"] },
  { apiGroups: [""], resources: ["nodes/proxy"], verbs: ["delete", "update"] },
];

export const isLocal = ({ spec }: PersistentVolume): boolean => spec?.csi?.driver === localVolumeDriver;

export function locationOfVolume({ spec }: PersistentVolume): Location {
  const [term] = spec?.nodeAffinity?.required?.nodeSelectorTerms ?? [];
  return {
    nodeName: term?.matchExpressions?.[0]?.values?.[0] ?? "",
    kind: "localVolumes",
    handle: spec!.csi!.volumeHandle,
  };
}

/** The handle of a snapshot is `<node>/<name of its directory>`. */
export function locationOfSnapshot(snapshotHandle: string): Location {
  const [nodeName = "", handle = ""] = snapshotHandle.split("/");
  return { nodeName, kind: "localSnapshots", handle };
}

const pathOf = ({ nodeName, kind, handle }: Location): string =>
  `/api/v1/nodes/${encodeURIComponent(nodeName)}/proxy/${kind}/${encodeURIComponent(handle)}`;

/** Resolves with false while the copy is under way; the caller then calls again. The call is idempotent. */
export async function copyOnNode(client: Client, to: Location, { from, sizeBytes }: LocalCopy): Promise<boolean> {
  const query = new URLSearchParams({ kind: from.kind, handle: from.handle, sizeBytes: String(sizeBytes) });
  const response = await client.raw(`${pathOf(to)}?${query}`, { method: "PUT" });
  await response.text();
  return response.status === 200;
}

export async function removeFromNode(client: Client, location: Location): Promise<void> {
  try {
    await (await client.raw(pathOf(location), { method: "DELETE" })).text();
  } catch (error) {
    // If the Node object is gone, its disk is gone too. A node that only does not answer is tried again.
    const isNodeGone = async () => !(await ifFound(client.get(resourceReferences.nodes, { name: location.nodeName })));
    if (!isReason(error, "NotFound") || !(await isNodeGone())) throw error;
  }
}
