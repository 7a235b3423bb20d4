import { callKubelet, kubeletRoutes } from "#api/kubelet/index.ts";
import type { NodeCaller, VolumeLocation } from "../local-volumes/node-disks.ts";

/**
 * Deletes the new directory of an operation that is undone. The node keeps it if a pod has mounted it: after a restore
 * of the cluster, an operation that once succeeded can run again, and fail.
 */
export async function discardUnusedDirectory(
  caller: NodeCaller,
  { nodeName, kind, directory: name }: Omit<VolumeLocation, "isUsed">,
): Promise<void> {
  await callKubelet(caller, nodeName, kubeletRoutes.removeDirectory(kind), { name, ifNeverMounted: "true" });
}
