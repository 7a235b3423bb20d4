/**
 * Redirects port 53 of the DNS address to the server's actual port. The redirect leaves port 53 free, so that a name
 * server on the host, such as dnsmasq or Pi-hole, can bind that port on all addresses.
 */
import { dnsServerPort } from "#api/kubun/index.ts";
import { ensurePortRedirect, removePortRedirect } from "#lib/netlink/index.ts";

const table = "kubun-dns";
/** Runs before the rules for Services and host ports. */
const priority = -106;

/**
 * Installs the redirect rules if they are missing. Returns true if they were missing.
 *
 * @throws NetlinkError if the kernel lacks nf_tables NAT
 */
export function ensureDnsRedirect(address: string): boolean {
  const ports = { from: { address, port: 53 }, to: { address, port: dnsServerPort } };
  return ensurePortRedirect({ table, priority, protocols: ["udp", "tcp"], ...ports });
}

export const removeDnsRedirect = (address: string): void => removePortRedirect(table, address);
