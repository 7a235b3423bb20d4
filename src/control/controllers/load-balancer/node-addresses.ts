/** Selects the node addresses used for load balancing. Pure. */
import { isNodeReady, nodeAddressOf, networkSegmentsAnnotation } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { InformerChange } from "#api/client/index.ts";
import { equalJson, ipFamilies, type IpFamily } from "#lib/base/index.ts";

const excludeLabel = "node.kubernetes.io/exclude-from-external-load-balancers";
/** Maximum addresses per IP family, because every Service lists them in its status. */
const addressesMax = 100;

export function isLoadBalancerNode(node: Node): boolean {
  const { labels = {}, deletionTimestamp } = node.metadata;
  return isNodeReady(node) && !(excludeLabel in labels) && deletionTimestamp === undefined;
}

/** Reports whether a node change affects load balancing. Most are heartbeats, which do not. */
export function affectsLoadBalancers(change: InformerChange<Node>): boolean {
  const usedOf = (node: Node) => [
    isLoadBalancerNode(node),
    preferredNodeAddresses([node]),
    node.metadata.annotations?.[networkSegmentsAnnotation],
  ];
  return change.type !== "updated" || !equalJson(usedOf(change.old), usedOf(change.object));
}

/**
 * Returns each node's external address, or else its internal address, grouped by IP family. External addresses come
 * first, and each group is sorted by node name.
 */
export function preferredNodeAddresses(nodes: readonly Node[], families: readonly IpFamily[] = ipFamilies): string[] {
  const byName = nodes.toSorted((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1));
  return families.flatMap((family) => {
    const external = byName.map((node) => nodeAddressOf(node, "ExternalIP", family));
    const internal = byName.flatMap((node, index) =>
      external[index] === undefined ? [nodeAddressOf(node, "InternalIP", family)] : [],
    );
    const found = [...external, ...internal].filter((address) => address !== undefined);
    return [...new Set(found)].slice(0, addressesMax);
  });
}
