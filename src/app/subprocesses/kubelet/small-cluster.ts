import type { Informer } from "#api/client/index.ts";
import type { Node } from "#api/types/core.v1.ts";

const nodesMax = 20;

/** Reports whether all nodes may write at the same moment without delaying other requests. False if that is unknown. */
export function isSmallCluster(nodes: Pick<Informer<Node>, "hasSynced" | "list"> | undefined): boolean {
  if (!nodes?.hasSynced) return false;
  return Iterator.from(nodes.list()).drop(nodesMax).next().done === true;
}
