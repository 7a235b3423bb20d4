/**
 * Pure decisions about loaded images: which image a name refers to on this node, which nodes must store it, and which
 * peers to fetch it from.
 */
import {
  type ClusterImage,
  findCondition,
  imageCopyBlockerOf,
  imageKey,
  imageNamespaceOf,
  imageReportOf,
  type ImageSelection,
  isNodeReady,
  kubeletEndpointOf,
  namespaceImagePrefix,
  nodeHasImage,
  parseTime,
} from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { crc32 } from "#lib/base/index.ts";
import type { TaggedImage } from "#node/runtime/images/index.ts";

/**
 * - `present`: this node has the cluster's image.
 * - `missing`: it lacks the image, or has an older version.
 * - `other`: on this node, the name does not refer to a cluster image.
 */
export type LocalImageState = "present" | "missing" | "other";

export function localImageStateOf(entry: ClusterImage | undefined, local: TaggedImage | undefined): LocalImageState {
  if (entry === undefined) return "other";
  if (local?.id === entry.spec.id) return "present";
  // A worker cannot override an image that this node's administrator loaded.
  return local === undefined || local.isCopy || entry.spec.nodeRole === "server" ? "missing" : "other";
}

/** Number of nodes that store each loaded image. */
export const imageReplicaCount = 2;
/** A node that has been unready for longer no longer counts as a replica. Long enough for a reboot. */
const absenceMsMax = 2 * 60_000;
/** Limits how many nodes try to fetch an image that no node is able to get. */
const replicasMax = 4;

/**
 * Returns the names of the nodes that must store the image. Every node computes the same result independently. A node
 * whose copy failed keeps retrying, and the next node in order is added.
 */
export function replicaNodesOf(image: ClusterImage, nodes: readonly Node[], nowMs: number): readonly string[] {
  const replicaNodes: string[] = [];
  let copies = 0;
  for (const node of inOrderOfKeeping(image, nodes)) {
    if (copies === imageReplicaCount || replicaNodes.length === replicasMax) break;
    const isHolder = nodeHasImage(node, image);
    if (isHolder ? absenceMsOf(node, nowMs) > absenceMsMax : imageCopyBlockerOf(node, image) !== undefined) continue;
    replicaNodes.push(node.metadata.name);
    if (isHolder || !imageReportOf(node)?.failures.has(imageKey(image))) copies++;
  }
  return replicaNodes;
}

/**
 * Returns the ready nodes whose copies make the copy on node `own` redundant. Only nodes earlier in the replica order
 * count. Otherwise two nodes could both delete their copies, each because the other has a copy.
 */
export function preferredReplicaNodes(image: ClusterImage, nodes: readonly Node[], own: string): readonly Node[] {
  const order = [...inOrderOfKeeping(image, nodes)];
  const position = order.findIndex(({ metadata }) => metadata.name === own);
  return order.slice(0, Math.max(0, position)).filter((node) => isNodeReady(node) && nodeHasImage(node, image));
}

/**
 * Orders the replica candidates: the node that loaded the image, then nodes with the same role, then the rest. With
 * this order, a server's images do not depend on workers, and a worker's images do not fill the servers' disks. Within
 * a group, a hash spreads the images.
 */
function* inOrderOfKeeping({ spec }: ClusterImage, nodes: readonly Node[]): Iterable<Node> {
  const groups = Map.groupBy(nodes, ({ metadata: { name, labels } }) => {
    const role = labels?.["node-role.kubernetes.io/control-plane"] === undefined ? "worker" : "server";
    return name === spec.nodeName ? 0 : role === spec.nodeRole ? 1 : 2;
  });
  for (const group of [0, 1, 2] as const) {
    const ranked = (groups.get(group) ?? []).map((node) => {
      const { name = "" } = node.metadata;
      return { node, name, rank: crc32(new TextEncoder().encode(name + spec.digest)) };
    });
    yield* ranked.sort((a, b) => a.rank - b.rank || (a.name < b.name ? -1 : 1)).map(({ node }) => node);
  }
}

function absenceMsOf(node: Node, nowMs: number): number {
  if (isNodeReady(node)) return 0;
  return nowMs - (parseTime(findCondition(node.status?.conditions, "Ready")?.lastTransitionTime) ?? 0);
}

export interface ImagePeer {
  readonly nodeName: string;
  readonly address: string;
  readonly port: number;
  /** If set, connect through this Unix socket, which leads into a tunnel. */
  readonly socketPath?: string | undefined;
}

/** Limited because each unresponsive peer costs a full timeout. */
const peersMax = 8;

/**
 * Returns the peers to fetch from, in order: nodes that report a copy (shuffled, to spread the load), the node that
 * loaded the image, then other nodes, whose reports may be outdated.
 */
export function imagePeersOf(image: ClusterImage, shuffled: readonly Node[], own: string): readonly ImagePeer[] {
  const others = shuffled.filter(({ metadata }) => metadata.name !== own);
  const origin = others.filter(({ metadata }) => metadata.name === image.spec.nodeName);
  const ready = others.filter(isNodeReady);
  const holders = ready.filter((node) => nodeHasImage(node, image));
  const order = new Set([...holders.slice(0, peersMax / 2), ...origin.filter(isNodeReady), ...ready]);
  return [...new Set([...[...order].slice(0, peersMax - 1), ...origin])].flatMap(peerAddressesOf);
}

/** Returns the node's kubelet address, or an empty list if it has not reported one. */
export function peerAddressesOf(node: Node): readonly ImagePeer[] {
  const kubelet = kubeletEndpointOf(node);
  return kubelet ? [kubelet] : [];
}

/** Returns the name under which to restore an image, or undefined if the namespace does not need it. */
export function restoredNameOf(name: string, { source, target, digests }: ImageSelection): string | undefined {
  const owner = imageNamespaceOf(name);
  if (owner === source) return name.replace(namespaceImagePrefix(source), namespaceImagePrefix(target));
  return owner === undefined && digests.includes(name.split("@")[1]!) ? name : undefined;
}
