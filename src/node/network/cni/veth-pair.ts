/** Inspects and adjusts a pod's `eth0` from the host. */
import { anyAddress, ipFamilyOf, hostCidr } from "#lib/base/index.ts";
import { inNetworkNamespace } from "#lib/linux/io.ts";
import { type Link, RouteSocket, RTPROT_KUBUN, routeScopes } from "#lib/netlink/index.ts";
import { podInterface, type VethPair } from "./result.ts";

/** Returns undefined unless the namespace's `eth0` is a veth whose other end is on the host. */
export function readVethPair(netnsPath: string): VethPair | undefined {
  using pod = inNetworkNamespace(netnsPath, () => new RouteSocket());
  using host = new RouteSocket();
  const podEnd = pod.link(podInterface);
  const hostEnd = podEnd?.kind === "veth" ? host.link(podEnd.peerIndex) : undefined;
  if (podEnd === undefined || hostEnd?.peerIndex !== podEnd.index) return undefined;
  return { host: { name: hostEnd.name, mac: macOf(hostEnd) }, pod: { mac: macOf(podEnd) } };
}

/** Runtimes do this themselves, and most network configurations rely on it. */
export function setLoopbackUp(netnsPath: string): void {
  using pod = inNetworkNamespace(netnsPath, () => new RouteSocket());
  pod.setUp(pod.link("lo")!.index);
}

/** The rule comes just before the main table's, so rules that the pod adds later take precedence. */
const replyRouting = { table: 8_472, priority: 32_765 };

/**
 * Routes packets from the pod's addresses through `eth0`, if a plugin has given the pod another interface. Services keep
 * a client's address, so a pod with an interface on the client's LAN would otherwise reply there, bypassing the node's NAT.
 *
 * @param ips the addresses from the built-in network
 */
export function routeRepliesThroughNode(netnsPath: string, ips: readonly string[]): void {
  using pod = inNetworkNamespace(netnsPath, () => new RouteSocket());
  const interfaceIndex = pod.link(podInterface)?.index;
  for (const ip of ips) {
    const family = ipFamilyOf(ip);
    const hasOtherNetwork = pod
      .addresses(family)
      .some((each) => each.interfaceIndex !== interfaceIndex && each.scope === routeScopes.universe);
    if (!hasOtherNetwork || interfaceIndex === undefined) continue;
    // The default route does not show the gateway, because Multus can move it to another interface.
    const toGateway = pod
      .routes(family)
      .find((each) => each.interfaceIndex === interfaceIndex && each.protocol === RTPROT_KUBUN && !each.gateway);
    if (toGateway === undefined) continue;
    const gateway = toGateway.destination.split("/")[0];
    const { table } = replyRouting;
    pod.setRoute({ destination: `${anyAddress[family]}/0`, interfaceIndex, gateway, onlink: true, table });
    pod.addRule({ source: hostCidr(ip), ...replyRouting });
  }
}

/** Deletes `eth0`, and with it the host's end. Does nothing if there is none. */
export function deletePodInterface(netnsPath: string): void {
  using pod = inNetworkNamespace(netnsPath, () => new RouteSocket());
  const link = pod.link(podInterface);
  if (link !== undefined) pod.deleteLink(link.index);
}

const macOf = ({ address }: Link): string =>
  Array.from(address, (byte) => byte.toString(16).padStart(2, "0")).join(":");
