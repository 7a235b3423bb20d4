/** The addresses that follow from the pod CIDR of a node. */
import { addressAt, type Cidr, cidrSize, formatIp, ipBytes } from "#lib/base/index.ts";

/** Returns the pods' gateway, which is the first address after the network's own. No pod gets it. */
export const gatewayOf = (podCidr: Cidr): string => addressAt(podCidr, 1);

/** Returns the address of the probe's echo, which is the last one of the range. No pod gets it. */
export const echoAddressOf = (podCidr: Cidr): string =>
  formatIp({ ...podCidr, value: podCidr.value + cidrSize(podCidr) - 1n });

/** Returns the address of the prober, which comes before that of the echo. No new pod gets it. */
export const proberAddressOf = (podCidr: Cidr): string =>
  formatIp({ ...podCidr, value: podCidr.value + cidrSize(podCidr) - 2n });

/**
 * Returns four bytes that tell the addresses of one range apart, and also the ranges of one cluster: for names of
 * devices and for MAC addresses. An IPv4 address is its own digest.
 */
export function digestOf(address: string): Uint8Array {
  const digest = new Uint8Array(4);
  for (const [index, byte] of ipBytes(address).entries()) digest[index % 4]! ^= byte;
  return digest;
}
