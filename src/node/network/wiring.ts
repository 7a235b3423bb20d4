/**
 * The devices of one pod: a veth pair. For each IP family, the pod's end `eth0` has a single address (/32, /128) and a
 * default route to the gateway, and a route to that address leads to the host's end. There is no bridge. Every packet is
 * routed, so the same rules apply to traffic to pods on this node, on other nodes, and back to the sender. Static
 * neighbour entries make ARP and neighbour discovery unnecessary.
 */
import { anyAddress, familyOf, hostCidr } from "#lib/base/index.ts";
import { closeSync, openSync } from "node:fs";
import { isErrno, kernelHas, type Link, RouteSocket, writeSysctl } from "#lib/netlink/index.ts";
import { inNetworkNamespace } from "#lib/linux/io.ts";
import { digestOf } from "./ranges.ts";

export interface Wiring {
  /** `device` is the name of the host end, at most 15 bytes. */
  readonly device: string;
  /** There is one address for each IP family. */
  readonly addresses: readonly { readonly address: string; readonly gateway: string }[];
  readonly mtu: number;
}

const podDevice = "eth0";
const runningQuestionsMax = 200;

/** Repairs a pair that exists, so that the pod keeps its device, or replaces it. The call is idempotent. */
export function wirePod(host: RouteSocket, netnsPath: string, wiring: Wiring): void {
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
    // A device of an earlier attachment with another address, which has not been deleted yet.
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

/** Returns the MAC address of the host's end, which the pod with this first address knows its gateway by. */
export const hostMacOf = (address: string): Uint8Array => macAddress(0x0a, address);

const hasIpv6 = ({ addresses }: Wiring): boolean => addresses.some(({ address }) => familyOf(address) === "IPv6");

/** Docker switches IPv6 off in a namespace to which it has given no IPv6 address. */
function enableIpv6(): void {
  for (const device of ["lo", podDevice]) writeSysctl(`net/ipv6/conf/${device}/disable_ipv6`, "0");
}

function wireInside(pod: RouteSocket, wiring: Wiring, gatewayMac: Uint8Array): void {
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

const defaultRoute = (address: string): string => `${anyAddress[familyOf(address)]}/0`;

function wireOutside(host: RouteSocket, wiring: Wiring, podMac: Uint8Array): void {
  const { device } = wiring;
  const interfaceIndex = linkIndex(host, device);
  // A pod may only send from its own address, also while another program has flushed the guard rule.
  writeSysctl(`net/ipv4/conf/${device}/rp_filter`, "1");
  // Host ports on 127.0.0.1 reach the pod; the guard rule keeps the pod from reaching 127.0.0.1.
  writeSysctl(`net/ipv4/conf/${device}/route_localnet`, "1");
  if (kernelHas("IPv6")) {
    // The node would follow router advertisements of the pod, and send it all IPv6 traffic.
    writeSysctl(`net/ipv6/conf/${device}/accept_ra`, "0");
    writeSysctl(`net/ipv6/conf/${device}/disable_ipv6`, hasIpv6(wiring) ? "0" : "1");
    if (hasIpv6(wiring)) host.disableIpv6Autoconfiguration(interfaceIndex);
  }
  host.setUp(interfaceIndex);
  for (const { address, gateway } of wiring.addresses) {
    host.setNeighbour({ interfaceIndex, address, mac: podMac });
    // The routes come last: their presence shows that all other steps are complete.
    host.setRoute({ destination: hostCidr(address), interfaceIndex, preferredSource: gateway });
  }
}

/**
 * Waits until the pod's end can send. That end comes up before the host's, without a carrier, and the kernel starts its
 * queue later from a work item. Until then packets are dropped, and a dropped first SYN costs a second. Reading the
 * link runs that work item (Linux 6.8 and later). Older kernels usually run it within these attempts.
 */
function awaitRunning(pod: RouteSocket): void {
  for (let question = 0; question < runningQuestionsMax; question++) {
    if (pod.link(podDevice)?.running === true) return;
  }
}

/** The default routes come last inside of the pod. */
const isWiredInside = (pod: RouteSocket, { up, index }: Link, { addresses }: Wiring): boolean =>
  up &&
  addresses.every(({ address }) =>
    pod
      .routes(familyOf(address))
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

/**
 * Returns a locally administered MAC address made of the pod's IP, so that both ends are known before the pair exists.
 */
function macAddress(first: number, address: string): Uint8Array {
  return Uint8Array.of(first, 0x58, ...digestOf(address));
}
