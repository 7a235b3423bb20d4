/** Reads kubelet information from a Node's status. This file also runs in browsers. */
import { findCondition, isConditionTrue } from "#api/meta/conditions.ts";
import { internalAddressOf } from "#api/meta/ip-families.ts";
import type { Node } from "#api/types/core.v1.ts";

/** Returns false for a node that does not exist. */
export const isNodeReady = (node: Node | undefined): node is Node & Required<Pick<Node, "status">> =>
  isConditionTrue(node?.status?.conditions, "Ready");

/** Reports whether the node has stopped sending heartbeats. A node that reports itself as not ready is not silent. */
export const isNodeSilent = ({ status }: Node): boolean =>
  findCondition(status?.conditions, "Ready")?.status === "Unknown";

export interface KubeletEndpoint {
  readonly nodeName: string;
  /** The first InternalIP of the node. */
  readonly address: string;
  readonly port: number;
}

/** Upstream's API server uses this port if a Node reports none. */
export const kubeletPortDefault = 10250;

/** Returns undefined if the node has not reported its address, or neither the node nor `defaultPort` gives a port. */
export function kubeletEndpointOf(node: Node, { defaultPort = 0 } = {}): KubeletEndpoint | undefined {
  const address = internalAddressOf(node);
  const port = node.status?.daemonEndpoints?.kubeletEndpoint?.Port || defaultPort;
  return address && port ? { nodeName: node.metadata.name, address, port } : undefined;
}
