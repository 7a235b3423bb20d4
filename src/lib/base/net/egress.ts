/**
 * The cluster-independent part of the egress guard, which restricts the addresses that kubun connects to on behalf of
 * users. The rest is in `node/egress`.
 */
import { canonicalIp, cidrContainsIpString, cidrsOf, unmapIpv4 } from "./ip.ts";

/**
 * Returns why connecting to the address is forbidden, or undefined if it is allowed. The address is in `canonicalDialAddress`.
 */
export type AddressCheck = (address: string, port: number) => string | undefined;

/** Resolves a host name to its addresses, in the order in which they should be tried. */
export type HostResolver = (host: string) => Promise<readonly string[]>;

export class EgressDeniedError extends Error {}

/**
 * Loopback and link-local ranges. Linux connects 0.0.0.0 and :: to loopback, `::/96` also covers the deprecated
 * IPv4-compatible addresses, and `fd00:ec2::/32` is the EC2 metadata service.
 */
const nodeLocalRanges = cidrsOf("0.0.0.0/8,127.0.0.0/8,169.254.0.0/16,::/96,fe80::/10,fd00:ec2::/32");

/** The services that give out a machine's credentials and user data, which may hold a join token. */
export const cloudMetadataAddresses: readonly string[] = [
  "169.254.169.254", // Most clouds
  "169.254.170.2", // Amazon ECS
  "169.254.170.23", // Amazon EKS Pod Identity
  "169.254.42.42", // Scaleway
  "169.254.0.23", // Tencent
  "100.100.100.200", // Alibaba
  "168.63.129.16", // Azure WireServer
  "192.0.0.192", // Oracle
  "fd00:ec2::254", // Amazon EC2
  "fd00:ec2::23", // Amazon EKS Pod Identity
  "fd20:ce::254", // Google
  "fd00:c1::a9fe:a9fe", // Oracle
  "fd00:a9fe:a9fe::1", // Akamai
];

/** Returns the canonical text of an address, with IPv4-mapped addresses as IPv4. Returns undefined unless `text` is an address. */
export function canonicalDialAddress(text: string): string | undefined {
  const canonical = canonicalIp(text);
  return canonical && unmapIpv4(canonical);
}

/** Rejects addresses that reach a node's private ports or its cloud metadata service. */
export function checkNotNodeLocal(address: string): string | undefined {
  if (nodeLocalRanges.some((range) => cidrContainsIpString(range, address)))
    return `${address} is a loopback or link-local address`;
  return cloudMetadataAddresses.includes(address) ? `${address} is a cloud metadata address` : undefined;
}

/**
 * Resolves `host` once and returns the addresses that pass `check`. The caller must connect to one of these addresses,
 * not to the name, because a second lookup could return a different result (DNS rebinding).
 *
 * @param host a name, or an address with or without brackets
 * @throws EgressDeniedError if no address passes
 */
export async function permittedAddresses(
  { host, port }: { readonly host: string; readonly port: number },
  { lookup, check }: { readonly lookup: HostResolver; readonly check: AddressCheck },
): Promise<readonly [string, ...string[]]> {
  const literal = canonicalDialAddress(host.replace(/^\[(.*)\]$/, "$1"));
  const addresses = literal ? [literal] : (await lookup(host)).flatMap((each) => canonicalDialAddress(each) ?? []);
  const refusals = addresses.map((address) => check(address, port));
  const [first, ...others] = addresses.filter((_, index) => refusals[index] === undefined);
  if (first === undefined) throw new EgressDeniedError(refusals[0] ?? `${JSON.stringify(host)} has no usable address`);
  return [first, ...others];
}
