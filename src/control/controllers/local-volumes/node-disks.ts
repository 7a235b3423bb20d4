/**
 * Client for local volumes and snapshots on node disks. Kubelets copy and delete them on requests proxied through the
 * API server.
 */
import { isLocalVolumeUsed, isReason, localDirectoryOf, type LocalStorageKind, localVolumeNodeOf } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { callKubelet, kubeletRoutes } from "#api/kubelet/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import type { ControllerContext, PolicyRule } from "../controller.ts";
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

export type NodeCaller = Pick<ControllerContext, "world" | "client">;

/** Returns false while the copy is in progress. The call is idempotent, so repeat it until it returns true. */
export async function copyVolumeOnNode(
  caller: NodeCaller,
  to: DiskLocation,
  { from, sizeBytes }: { readonly from: VolumeLocation; readonly sizeBytes: number },
): Promise<boolean> {
  if (from.nodeName !== to.nodeName)
    throw new Error(`the source has moved to node ${from.nodeName}; request a new copy`);
  const source = { kind: from.kind, handle: from.directory, sizeBytes, used: String(from.isUsed) };
  return callKubelet(caller, to.nodeName, kubeletRoutes.copyDirectory(to.kind), { name: to.directory, ...source });
}

export async function removeVolumeFromNode(
  caller: NodeCaller,
  { nodeName, kind, directory }: DiskLocation,
  { ifDeleted = false } = {},
) {
  try {
    const request = { name: directory, ...(ifDeleted && { ifDeleted: "true" as const }) };
    await callKubelet(caller, nodeName, kubeletRoutes.removeDirectory(kind), request);
  } catch (error) {
    // Retry if the node is unreachable, but give up if the Node was deleted. If a deleted node ever rejoins, it reports
    // the leftover directory as belonging to no known volume.
    const isNodeGone = async () =>
      !(await undefinedIfNotFound(caller.client.get(resourceReferences.nodes, { name: nodeName })));
    if (!isReason(error, "NotFound") || !(await isNodeGone())) throw error;
  }
}
