/** Finds the network interface for an address, and sends and receives ARP or NDP packets on it. */
import { cidrContainsIpString, cidrOf, ipFamilyOf, ipBytes, type IpFamily } from "#lib/base/index.ts";
import { joinMulticastGroup, PacketSocket } from "#lib/linux/io.ts";
import { type Link, RouteSocket } from "#lib/netlink/index.ts";
import type { NeighborDevice } from "./announcer.ts";
import { broadcastMac, decodeArp, encodeArp, etherTypeArp } from "./arp.ts";
import { decodeNdp, encodeNdp, etherTypeIpv6, ndpFilter, solicitedNodeGroup } from "./ndp.ts";
import type { NeighborPacket } from "./packets.ts";

const ethernetAddressBytes = 6;

/** Returns the name of the interface with the best route to the address, or undefined if it is not Ethernet. */
export function neighborDeviceFor(address: string): string | undefined {
  using route = new RouteSocket();
  const best = bestRouteTo(route, address);
  const link = route.links().find(({ index }) => index === best?.interfaceIndex);
  return link?.address.length === ethernetAddressBytes && link.name !== "lo" ? link.name : undefined;
}

/** Reports whether this machine would send a packet for the address to a router, as its neighbors then do too. */
export function isOffLink(address: string): boolean {
  using route = new RouteSocket();
  return bestRouteTo(route, address)?.gateway !== undefined;
}

const bestRouteTo = (route: RouteSocket, address: string) =>
  route
    .routes(ipFamilyOf(address))
    .map((each) => ({ ...each, cidr: cidrOf(each.destination) }))
    .filter(({ cidr }) => cidrContainsIpString(cidr, address))
    .sort((a, b) => b.cidr.prefixLength - a.cidr.prefixLength)[0];

export function openNeighborDevice(name: string, family: IpFamily): NeighborDevice {
  using route = new RouteSocket();
  const link = route.link(name);
  if (link === undefined) throw new Error(`network interface ${name} does not exist`);
  if (family === "IPv4") return openArp(link);
  // The link-local address comes last.
  const own = route.addresses(family).findLast(({ interfaceIndex }) => interfaceIndex === link.index);
  if (own === undefined) throw new Error(`network interface ${name} has no IPv6 address`);
  return openNdp(link, own.address.split("/")[0]);
}

function openArp(link: Link): NeighborDevice {
  const socket = new PacketSocket(etherTypeArp, link.index);
  return {
    hardwareAddress: link.address,
    listenFor: () => () => undefined,
    send: (packet, to = broadcastMac) => socket.send(encodeArp(packet), to),
    receive: () => receiveAll(socket, decodeArp),
    close: () => socket[Symbol.dispose](),
  };
}

function openNdp(link: Link, own: string): NeighborDevice {
  const socket = new PacketSocket(etherTypeIpv6, link.index, ndpFilter);
  return {
    hardwareAddress: link.address,
    listenFor: (address) => joinMulticastGroup(ipBytes(solicitedNodeGroup(address)), link.index),
    send(packet, to) {
      const encoded = encodeNdp(packet, own);
      socket.send(encoded.bytes, to ?? encoded.to);
    },
    receive: () => receiveAll(socket, decodeNdp),
    close: () => socket[Symbol.dispose](),
  };
}

/** A neighbor can send faster than this process reads. The kernel drops packets that overflow the socket buffer. */
const packetsPerRoundMax = 512;

function receiveAll(socket: PacketSocket, decode: (bytes: Uint8Array) => NeighborPacket | undefined): NeighborPacket[] {
  const packets: NeighborPacket[] = [];
  for (let count = 0; count < packetsPerRoundMax; count++) {
    const bytes = socket.receive();
    if (bytes === undefined) break;
    const packet = decode(bytes);
    if (packet !== undefined) packets.push(packet);
  }
  return packets;
}
