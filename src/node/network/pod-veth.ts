/**
 * Wires one pod with a veth pair. For each IP family, the pod's `eth0` has a single address (/32 or /128) and a default
 * route to the gateway, and the host has a route to that address.
 *
 * There is no bridge. Every packet is routed, so the same rules apply to local, remote and hairpin traffic. Static
 * neighbor entries make ARP and NDP unnecessary.
 */
import { anyAddress, ipFamilyOf, hostCidr } from "#lib/base/index.ts";
import { closeSync, openSync } from "node:fs";
import { isErrno, kernelSupportsFamily, type Link, RouteSocket, writeSysctl } from "#lib/netlink/index.ts";
import { inNetworkNamespace } from "#lib/linux/io.ts";
import { addressHashOf } from "./ranges.ts";

export interface VethConfig {
  /** Name of the host end, at most 15 bytes. */
  readonly device: string;
  /** One address per IP family. */
  readonly addresses: readonly { readonly address: string; readonly gateway: string }[];
  readonly mtu: number;
}

const podDevice = "eth0";
const runningPollsMax = 200;

/**
 * Creates the veth pair. An existing pair is repaired if possible, so that the pod keeps its interface, and replaced
 * otherwise. Idempotent.
 */
export function setUpPodVeth(host: RouteSocket, netnsPath: string, wiring: VethConfig): void {
  const netnsFd = openSync(netnsPath, "r");
  try {
    using pod = inNetworkNamespace(netnsFd, () => new RouteSocket());
    const hostMac = hostMacOf(wiring.addresses[0]!.address);
    const left = host.link(wiring.device);
    if (left !== undefined) {
      const podEnd = pod.link(podDevice);
      if (podEnd?.peerIndex === left.index && isWiredInside(pod, podEnd, wiring)) {
        if (left.mtu !== wiring.mtu) {
          pod.setLink(podEnd.index, { mtu: wiring.mtu });
          host.setLink(left.index, { mtu: wiring.mtu });
        }
        if (!Buffer.from(left.address).equals(hostMac)) host.setLink(left.index, { mac: hostMac });
        return wireOutside(host, wiring, podEnd.address);
      }
      host.deleteLink(left.index);
    }
    // An interface from an earlier attachment with a different address, which has not been deleted yet.
    const stale = pod.link(podDevice);
    if (stale !== undefined) pod.deleteLink(stale.index);
    const mac = { host: hostMac, pod: macAddress(0x0e, wiring.addresses[0]!.address) };
    const { device: name, mtu } = wiring;
    host.addVeth({ name, mac: mac.host, mtu, peer: { name: podDevice, mac: mac.pod, netnsFd } });
    try {
      if (hasIpv6(wiring)) inNetworkNamespace(netnsFd, enableIpv6);
      wireInside(pod, wiring, mac.host);
      wireOutside(host, wiring, mac.pod);
      awaitRunning(pod);
    } catch (error) {
      const link = host.link(wiring.device);
      if (link !== undefined) host.deleteLink(link.index);
      throw error;
    }
  } finally {
    closeSync(netnsFd);
  }
}

/** Returns the MAC address of the host end, which is the pod's gateway MAC. `address` is the pod's first address. */
export const hostMacOf = (address: string): Uint8Array => macAddress(0x0a, address);

const hasIpv6 = ({ addresses }: VethConfig): boolean => addresses.some(({ address }) => ipFamilyOf(address) === "IPv6");

/** Docker disables IPv6 in a namespace to which it assigned no IPv6 address. */
function enableIpv6(): void {
  for (const device of ["lo", podDevice]) writeSysctl(`net/ipv6/conf/${device}/disable_ipv6`, "0");
}

function wireInside(pod: RouteSocket, wiring: VethConfig, gatewayMac: Uint8Array): void {
  const loopback = linkIndex(pod, "lo");
  const interfaceIndex = linkIndex(pod, podDevice);
  pod.setUp(loopback);
  withoutIpv6Autoconfiguration(pod, interfaceIndex);
  pod.setUp(interfaceIndex);
  for (const { address, gateway } of wiring.addresses) {
    pod.addAddress({ interfaceIndex, address: hostCidr(address) });
    pod.setNeighbour({ interfaceIndex, address: gateway, mac: gatewayMac });
    pod.setRoute({ destination: hostCidr(gateway), interfaceIndex });
    pod.setRoute({ destination: defaultRoute(address), interfaceIndex, gateway });
  }
}

const defaultRoute = (address: string): string => `${anyAddress[ipFamilyOf(address)]}/0`;

function wireOutside(host: RouteSocket, wiring: VethConfig, podMac: Uint8Array): void {
  const { device } = wiring;
  const interfaceIndex = linkIndex(host, device);
  // Restrict the pod to its own source address, even while other software has flushed the guard rule.
  writeSysctl(`net/ipv4/conf/${device}/rp_filter`, "1");
  // Lets host ports on 127.0.0.1 reach the pod. The guard rule keeps the pod from reaching 127.0.0.1.
  writeSysctl(`net/ipv4/conf/${device}/route_localnet`, "1");
  if (kernelSupportsFamily("IPv6")) {
    // Otherwise the node would accept the pod's router advertisements, and would send all IPv6 traffic to the pod.
    writeSysctl(`net/ipv6/conf/${device}/accept_ra`, "0");
    writeSysctl(`net/ipv6/conf/${device}/disable_ipv6`, hasIpv6(wiring) ? "0" : "1");
    if (hasIpv6(wiring)) host.disableIpv6Autoconfiguration(interfaceIndex);
  }
  host.setUp(interfaceIndex);
  for (const { address, gateway } of wiring.addresses) {
    host.setNeighbour({ interfaceIndex, address, mac: podMac });
    // Add the routes last, so that their presence proves that all other steps are complete.
    host.setRoute({ destination: hostCidr(address), interfaceIndex, preferredSource: gateway });
  }
}

/**
 * Waits until the pod's end of the veth pair can send. That end comes up first, without a carrier, and the kernel
 * starts its transmit queue later, from a deferred work item. Packets are dropped until then, and a dropped first SYN
 * costs a second. On Linux 6.8 and later, reading the link runs the work item. Older kernels usually run the work item
 * before the attempts below are used up.
 */
function awaitRunning(pod: RouteSocket): void {
  for (let attempt = 0; attempt < runningPollsMax; attempt++) {
    if (pod.link(podDevice)?.running === true) return;
  }
}

/** Checks the default routes, because they are the last step inside the pod. */
const isWiredInside = (pod: RouteSocket, { up, index }: Link, { addresses }: VethConfig): boolean =>
  up &&
  addresses.every(({ address }) =>
    pod
      .routes(ipFamilyOf(address))
      .some((route) => route.destination === defaultRoute(address) && route.interfaceIndex === index),
  );

function withoutIpv6Autoconfiguration(socket: RouteSocket, index: number): void {
  try {
    socket.disableIpv6Autoconfiguration(index);
  } catch (error) {
    // A kernel without IPv6 has nothing to disable.
    if (!isErrno(error, "EAFNOSUPPORT", "EOPNOTSUPP", "EINVAL")) throw error;
  }
}

function linkIndex(socket: RouteSocket, name: string): number {
  const link = socket.link(name);
  if (link === undefined) throw new Error(`no network device ${name}`);
  return link.index;
}

/** Derives a locally administered MAC address from the pod's IP, so that both ends are known before the pair exists. */
function macAddress(first: number, address: string): Uint8Array {
  return Uint8Array.of(first, 0x58, ...addressHashOf(address));
}
