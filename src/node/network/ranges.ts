/** Well-known addresses within a node's pod CIDR. */
import { addressAt, type Cidr, cidrSize, formatIp, type IpAddress, ipBytes } from "#lib/base/index.ts";

/** Returns the pods' gateway, the first host address. It is never assigned to a pod. */
export const gatewayOf = (podCidr: Cidr): string => addressAt(podCidr, 1);

/** Returns the address of the probe's echo, the last one in the CIDR. It is never assigned to a pod. */
export const echoAddressOf = (podCidr: Cidr): string =>
  formatIp({ ...podCidr, value: podCidr.value + cidrSize(podCidr) - 1n });

/** Returns the prober's address, the second to last. It is never assigned to a new pod. */
export const proberAddressOf = (podCidr: Cidr): string =>
  formatIp({ ...podCidr, value: podCidr.value + cidrSize(podCidr) - 2n });

/** Returns false for the network address, the gateway, the prober and the echo. `address` must be in the CIDR. */
export function isPodAddress(podCidr: Cidr, address: IpAddress): boolean {
  const offset = address.value - podCidr.value;
  return offset > 1n && offset < cidrSize(podCidr) - 2n;
}

/**
 * Folds an address into four bytes, for interface names and MAC addresses. The result is unique among the addresses of
 * one CIDR, and among the CIDRs of one cluster. An IPv4 address is its own digest.
 */
export function addressHashOf(address: string): Uint8Array {
  const digest = new Uint8Array(4);
  for (const [index, byte] of ipBytes(address).entries()) digest[index % 4]! ^= byte;
  return digest;
}
