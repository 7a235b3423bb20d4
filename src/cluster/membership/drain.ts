/** Evicts the pods of a node that leaves, as disruption budgets allow. New pods are not scheduled on it. */
import { type Client, ifFound, resourceReferences } from "#api/client/index.ts";
import { isReason } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { sleep, type World } from "#lib/base/index.ts";

export interface DrainOptions {
  readonly world: Pick<World, "clock">;
  /** `client` acts as the node. */
  readonly client: Client;
  readonly nodeName: string;
  readonly timeoutMs: number;
}

const retryMs = 500;

/** Resolves with the pods that were not gone within the time. */
export async function drain(options: DrainOptions): Promise<readonly string[]> {
  const { world, client, nodeName, timeoutMs } = options;
  const untilMs = world.clock.monotonicMs() + timeoutMs;
  await cordon(client, nodeName);
  for (;;) {
    const { items } = await client.list(resourceReferences.pods, { fieldSelector: `spec.nodeName=${nodeName}` });
    const pods = items.filter(isEvictable);
    if (pods.length === 0 || world.clock.monotonicMs() >= untilMs) return pods.map(nameOf);
    await Promise.all(pods.filter(({ metadata }) => !metadata.deletionTimestamp).map((pod) => evict(client, pod)));
    await sleep(world.clock, retryMs);
  }
}

/** Does nothing if there is no such Node. */
export async function cordon(client: Client, name: string): Promise<void> {
  await ifFound(client.patch(resourceReferences.nodes, { name }, { spec: { unschedulable: true } }, { type: "merge" }));
}

/** Deletes the Node of a node that is gone, and its pods without waiting for its kubelet. */
export async function deleteNodeAndPods(client: Client, nodeName: string): Promise<void> {
  await ifFound(client.delete(resourceReferences.nodes, { name: nodeName }));
  const { items } = await client.list(resourceReferences.pods, { fieldSelector: `spec.nodeName=${nodeName}` });
  const remove = async ({ metadata: { name, namespace, uid } }: Pod) => {
    const options = { gracePeriodSeconds: 0, preconditions: { uid } };
    await client.delete(resourceReferences.pods, { name: name!, namespace }, options).catch((error: unknown) => {
      if (!isReason(error, "NotFound", "Conflict")) throw error;
    });
  };
  await Promise.all(items.map(remove));
}

/**
 * Returns false for the pods of DaemonSets, which would be created again, for static pods, and for pods that have
 * ended.
 */
function isEvictable({ metadata, status }: Pod): boolean {
  if (status?.phase === "Succeeded" || status?.phase === "Failed") return false;
  if (metadata.annotations?.["kubernetes.io/config.mirror"]) return false;
  return !(metadata.ownerReferences ?? []).some(({ kind, controller }) => controller && kind === "DaemonSet");
}

async function evict(client: Client, { metadata }: Pod): Promise<void> {
  const { name, namespace } = metadata;
  const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name, namespace } };
  try {
    await client.createSubresource(resourceReferences.pods, { name: name!, namespace }, "eviction", eviction);
  } catch (error) {
    // TooManyRequests means that the disruption budget does not allow it yet. The next round tries again.
    // A node gets Forbidden for a pod that has just been deleted, or replaced on another node.
    if (!isReason(error, "NotFound", "TooManyRequests", "Conflict", "Forbidden")) throw error;
  }
}

function nameOf({ metadata }: Pod): string {
  return `${metadata.namespace}/${metadata.name}`;
}
