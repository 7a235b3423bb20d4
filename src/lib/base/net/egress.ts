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

/** Returns the canonical text of an address, with IPv4-mapped addresses as IPv4. Returns undefined unless `text` is an address. */
export function canonicalDialAddress(text: string): string | undefined {
  const canonical = canonicalIp(text);
  return canonical && unmapIpv4(canonical);
}

/** Rejects addresses that reach a node's private ports or its cloud metadata service. */
export const checkNotNodeLocal = (address: string): string | undefined =>
  nodeLocalRanges.some((range) => cidrContainsIpString(range, address))
    ? `${address} is a loopback or link-local address`
    : undefined;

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
