/** Converts a Node into a member of the pod network. */
import { isConditionTrue, nodeAddressOf, serverLabel } from "#api/index.ts";
import { isRemoteNode, podNetworkAnnotation, serverNetworkPathsOf } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import {
  isPrivateIp,
  type Cidr,
  cidrContainsIpString,
  cidrOf,
  formatCidr,
  ipFamilies,
  isLoopbackIp,
} from "#lib/base/index.ts";
import { type MeshMember, parseNetworkRecord } from "#node/network/index.ts";

/** Limited because other nodes send probes to these addresses. */
const publicAddressesMax = 3;
const serversMax = 16;

/**
 * Returns a node's addresses and pod CIDRs for routing. Returns undefined if the node needs no route, or has no address
 * or pod CIDR yet. Two kinds of address are ignored. A loopback address means that the node is on this machine. A pod
 * network address is only a fallback, which a machine reports if it has no real address of that family.
 */
export function meshMemberOf(node: Node, clusterCidrs: readonly Cidr[]): MeshMember | undefined {
  const { metadata, spec, status } = node;
  const isOfMachine = (address: string) =>
    !isLoopbackIp(address) && !clusterCidrs.some((range) => cidrContainsIpString(range, address));
  const addressesOf = (type: "InternalIP" | "ExternalIP") =>
    ipFamilies.flatMap((family) => nodeAddressOf(node, type, family) ?? []).filter(isOfMachine);
  const addresses = addressesOf("InternalIP");
  const podCidrs = spec?.podCIDRs ?? (spec?.podCIDR ? [spec.podCIDR] : []);
  if (addresses.length === 0 || podCidrs.length === 0) return undefined;

  const name = metadata.name;
  const isServer = metadata.labels?.[serverLabel] !== undefined;
  const paths = serverNetworkPathsOf(node).slice(0, serversMax);
  const translated = paths
    .map(({ observedAddress }) => observedAddress)
    .filter((each) => isOfMachine(each) && !addresses.includes(each));
  // Nodes are at the same site if a server sees them at the same public address, or sees both without NAT.
  const untranslated = isPrivateIp(addresses[0]!) ? "private" : "public";
  const sites = paths.map(
    ({ server, observedAddress }) =>
      `${server} ${translated.includes(observedAddress) ? observedAddress : untranslated}`,
  );
  const text = metadata.annotations?.[podNetworkAnnotation];
  return {
    name,
    isServer,
    isRemote: isRemoteNode(node),
    isReady: isConditionTrue(status?.conditions, "Ready"),
    podCidrs: podCidrs.map((each) => formatCidr(cidrOf(each))),
    addresses,
    publicAddresses: [...new Set([...addressesOf("ExternalIP"), ...translated])].slice(0, publicAddressesMax),
    serverAddresses: Object.fromEntries(paths.map(({ server, address }) => [server, address])),
    sites: [...sites, ...(isServer ? [`${name} ${untranslated}`] : [])].sort(),
    record: text === undefined ? undefined : parseNetworkRecord(text),
  };
}

/**
 * Returns the pod CIDRs of a server whose only addresses are in its pod network. Only the nodes of its local pools can
 * reach it.
 */
export function hostPodCidrsOf(node: Node): readonly string[] {
  if (node.metadata.labels?.[serverLabel] === undefined) return [];
  const ranges = node.spec?.podCIDRs ?? [];
  const addresses = ipFamilies.flatMap((family) => nodeAddressOf(node, "InternalIP", family) ?? []);
  const isOfPods = (address: string) => ranges.some((range) => cidrContainsIpString(cidrOf(range), address));
  return addresses.length > 0 && addresses.every(isOfPods) ? ranges : [];
}
