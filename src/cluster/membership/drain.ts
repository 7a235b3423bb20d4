/** Cordons a leaving node and evicts its pods, respecting disruption budgets. */
import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { isReason, isWriteRejected, keyOf } from "#api/index.ts";
import { selfCordonedAnnotation } from "#api/kubun/index.ts";
import type { Pod } from "#api/types/core.v1.ts";

/** Evicts the pods that can go now, and returns the names of all that are not gone yet. `client` acts as the node. */
export async function evictPods(client: Client, nodeName: string): Promise<readonly string[]> {
  await cordon(client, nodeName);
  const { items } = await client.list(resourceReferences.pods, { fieldSelector: `spec.nodeName=${nodeName}` });
  const pods = items.filter(isEvictable);
  await Promise.all(pods.filter(({ metadata }) => !metadata.deletionTimestamp).map((pod) => evict(client, pod)));
  return pods.map(keyOf);
}

/** Does nothing if there is no such Node, or if it is cordoned already. `client` acts as the node. */
export async function cordon(client: Client, name: string): Promise<void> {
  const node = await undefinedIfNotFound(client.get(resourceReferences.nodes, { name }));
  if (node === undefined || node.spec?.unschedulable) return;
  const patch = { metadata: { annotations: { [selfCordonedAnnotation]: "true" } }, spec: { unschedulable: true } };
  await undefinedIfNotFound(client.patch(resourceReferences.nodes, { name }, patch, { type: "merge" }));
}

/** Deletes a lost node's Node object, and force-deletes its pods. */
export async function deleteNodeAndPods(client: Client, nodeName: string): Promise<void> {
  await undefinedIfNotFound(client.delete(resourceReferences.nodes, { name: nodeName }));
  const { items } = await client.list(resourceReferences.pods, { fieldSelector: `spec.nodeName=${nodeName}` });
  const remove = async ({ metadata: { name, namespace, uid } }: Pod) => {
    const options = { gracePeriodSeconds: 0, preconditions: { uid } };
    await client.delete(resourceReferences.pods, { name, namespace }, options).catch((error: unknown) => {
      if (!isReason(error, "NotFound", "Conflict")) throw error;
    });
  };
  await Promise.all(items.map(remove));
}

/** Returns false for DaemonSet pods, which would be recreated, for static pods, and for terminated pods. */
export function isEvictable({ metadata, status }: Pod): boolean {
  if (status?.phase === "Succeeded" || status?.phase === "Failed") return false;
  if (metadata.annotations?.["kubernetes.io/config.mirror"]) return false;
  return !(metadata.ownerReferences ?? []).some(({ kind, controller }) => controller && kind === "DaemonSet");
}

async function evict(client: Client, { metadata }: Pod): Promise<void> {
  const { name, namespace } = metadata;
  const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name, namespace } };
  try {
    await client.createSubresource(resourceReferences.pods, { name, namespace }, "eviction", eviction);
  } catch (error) {
    // TooManyRequests means that the disruption budget does not allow the eviction yet, so the next round retries. A
    // node gets Forbidden for a pod that was just deleted or replaced on another node. A pod with two budgets causes an
    // InternalError. The caller reports each pod that remains.
    if (!isWriteRejected(error) && !isReason(error, "NotFound", "TooManyRequests", "Conflict", "InternalError"))
      throw error;
  }
}
