/** Obtains the pod CIDR that a newly joined node needs before its kubelet can start. */
import { type Client, ignoreAlreadyExists, resourceReferences } from "#api/client/index.ts";
import { ApiError, isReason, type Manifest } from "#api/index.ts";
import type { Node, Taint } from "#api/types/core.v1.ts";
import { sleep, type World } from "#lib/base/index.ts";

export interface NewNode {
  readonly nodeName: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly taints: readonly Taint[];
}

const pollMs = 50;
/** A lossy link or a change of leader must not fail the join. */
const failuresMax = 10;
const retryMs = 500;

/** Creates the Node object and waits until it has pod CIDRs. Returns them separated by a comma. */
export async function requestPodCidr(
  world: Pick<World, "clock">,
  client: Client,
  { nodeName, labels, taints }: NewNode,
  signal?: AbortSignal,
): Promise<string> {
  // Keeps pods away until the kubelet reports that the node is ready.
  const notReady: Taint = { key: "node.kubernetes.io/not-ready", effect: "NoSchedule" };
  const fresh: Manifest<Node> = { metadata: { name: nodeName, labels }, spec: { taints: [...taints, notReady] } };
  for (let failures = 0; ;) {
    signal?.throwIfAborted();
    const node = await findOrCreateNode(client, fresh).catch((error: unknown) => {
      const isRefusal = error instanceof ApiError && error.code < 500;
      if (isRefusal || ++failures > failuresMax) throw error;
      return undefined;
    });
    if (node?.spec?.podCIDR) return node.spec.podCIDRs?.join() ?? node.spec.podCIDR;
    await sleep(world.clock, node ? pollMs : retryMs);
  }
}

async function findOrCreateNode(client: Client, fresh: Manifest<Node>): Promise<Node> {
  const name = fresh.metadata.name;
  return (
    (await findNode(client, name)) ??
    (await ignoreAlreadyExists(client.create(resourceReferences.nodes, fresh))) ??
    client.get(resourceReferences.nodes, { name })
  );
}

/** Returns undefined if there is no such Node. */
export async function findNode(client: Client, name: string): Promise<Node | undefined> {
  try {
    return await client.get(resourceReferences.nodes, { name });
  } catch (error) {
    if (isReason(error, "NotFound")) return undefined;
    throw error;
  }
}
