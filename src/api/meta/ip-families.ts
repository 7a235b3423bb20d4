/** The IP families of Services and nodes (KEP-563). */
import type { Draft } from "#api/meta/object.ts";
import { canonicalIp, type Cidr, ipFamilyOf, type IpFamily } from "#lib/base/index.ts";
import type { Node, Service } from "../types/core.v1.ts";

/** The first entry is the Service's primary family. */
export function serviceIpFamiliesOf({ spec }: Draft<Service>): readonly IpFamily[] {
  const { clusterIPs = [], ipFamilies: named = [] } = spec ?? {};
  if (clusterIPs.length > 0 && clusterIPs[0] !== "None") return clusterIPs.map(ipFamilyOf);
  return named.length > 0 ? (named as IpFamily[]) : [ipFamilyOf(spec?.clusterIP ?? "")];
}

/** Returns the address at which other nodes reach this one, in the primary IP family. */
export const internalAddressOf = ({ status }: Pick<Draft<Node>, "status">): string | undefined =>
  status?.addresses?.find(({ type }) => type === "InternalIP")?.address;

/** Returns the first address of this type and family, in its canonical form. */
export function nodeAddressOf(
  { status }: Draft<Node>,
  type: "InternalIP" | "ExternalIP",
  family: IpFamily,
): string | undefined {
  const found = status?.addresses?.find((each) => each.type === type && ipFamilyOf(each.address) === family);
  return found && canonicalIp(found.address);
}

/**
 * Returns the prefix length of each node's share of the cluster's pod CIDR: /24 or /64, as upstream. An IPv6 range that
 * is no larger than that is split into 256 subnets.
 */
export function nodePrefixLength({ family, prefixLength }: Cidr): number {
  if (family === "IPv4") return Math.max(24, prefixLength);
  return prefixLength < 64 ? 64 : prefixLength + 8;
}
