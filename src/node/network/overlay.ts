/**
 * Ways to nodes that are not on the same network segment, through VXLAN (RFC 7348). All of them share one device. The route to
 * the pods of a node says to which machine its packets go, so the device learns nothing and needs no table of addresses.
 *
 *     10.42.1.0/24 encap ip id 1 dst <node> via 10.42.1.0 dev <device> onlink
 *
 * The MAC address of a node follows from the first range of its pods, so nodes need not ask for it. Packets of either IP
 * family can travel in packets of either family.
 */
import {
  type Cidr,
  cidrOf,
  familyOf,
  formatIp,
  hostCidr,
  ipBytes,
  ipFamilies,
  type IpFamily,
} from "#lib/base/index.ts";
import { type Expression, kernelHas, nft, NftBatch, NftSocket, type RouteSocket } from "#lib/netlink/index.ts";
import { overlayPort } from "./overlay-port.ts";
import { digestOf, gatewayOf } from "./ranges.ts";
import type { PeerNode } from "./types.ts";

export interface OverlayOptions {
  /** `name` is the name of the device, and of the nf_tables tables. */
  readonly name: string;
  readonly podCidrs: readonly Cidr[];
  /** The pods of all nodes have their addresses in these ranges. */
  readonly clusterCidrs: readonly Cidr[];
  /** `mtu` is the MTU of the devices that lead to the other nodes. */
  readonly mtu: number;
}

/** The overhead consists of the outer IP header (20 or 40), UDP (8), VXLAN (8) and inner Ethernet (14). */
const overheadBytes = { IPv4: 50, IPv6: 70 } as const;
const networkId = 1;

/** Only `peers` can send packets into the network. Without peers, device and rules are removed. */
export function setOverlay(route: RouteSocket, options: OverlayOptions, peers: readonly PeerNode[]): void {
  const { name, podCidrs } = options;
  const device = route.link(name);
  if (peers.length === 0 && device !== undefined) route.deleteLink(device.index);
  // The rules come before the device, which a packet of a stranger must never find alone. It listens on both families,
  // whichever the cluster has.
  for (const family of ipFamilies.filter(kernelHas)) setRules(family, options, peers);
  if (peers.length === 0) return;
  const interfaceIndex = prepareDevice(route, options, peers);
  for (const { podCidr: destination, firstPodCidr = destination, address, source } of peers) {
    const range = cidrOf(destination);
    const gateway = formatIp(range);
    const preferredSource = gatewayOf(podCidrs.find(({ family }) => family === range.family)!);
    const tunnel = { id: networkId, destination: address, source };
    route.setNeighbour({ interfaceIndex, address: gateway, mac: macOf(cidrOf(firstPodCidr)) });
    route.setRoute({ destination, interfaceIndex, gateway, onlink: true, tunnel, preferredSource });
  }
}

/** Returns the index of the device. */
function prepareDevice(route: RouteSocket, options: OverlayOptions, peers: readonly PeerNode[]): number {
  const { name, podCidrs } = options;
  const mtu = options.mtu - overheadBytes[peers.some(({ address }) => familyOf(address) === "IPv6") ? "IPv6" : "IPv4"];
  const mac = macOf(podCidrs[0]!);
  if (route.link(name) === undefined) route.addVxlan({ name, port: overlayPort, mtu, mac });
  const { index, up, mtu: presentMtu, address: presentMac } = route.link(name)!;
  // Other nodes compute this address, so one that udev has given would make the node deaf.
  if (!Buffer.from(presentMac).equals(mac)) route.setLink(index, { mac });
  if (presentMtu !== mtu) route.setLink(index, { mtu });
  if (!up) {
    route.disableIpv6Autoconfiguration(index);
    route.setUp(index);
  }
  // Masqueraded packets take the address of the device. Without one, they would look like packets of the node itself.
  for (const range of podCidrs) route.addAddress({ interfaceIndex: index, address: hostCidr(formatIp(range)) });
  return index;
}

const macOf = (podCidr: Cidr): Uint8Array => Uint8Array.of(0x0a, 0x6b, ...digestOf(formatIp(podCidr)));

/** Replaces the table of one family, or removes it. */
function setRules(
  family: IpFamily,
  { name: table, podCidrs, clusterCidrs }: OverlayOptions,
  peers: readonly PeerNode[],
): void {
  using socket = new NftSocket(family);
  if (peers.length === 0) {
    if (socket.table(table) !== undefined) socket.commit(new NftBatch(family).deleteTable(table));
    return;
  }
  const addresses = new Set(peers.map(({ address }) => address).filter((address) => familyOf(address) === family));
  const batch = new NftBatch(family).addTable(table).deleteTable(table).addTable(table);
  batch.addSet(table, "nodes", { key: ["address"] });
  batch.addElements(
    table,
    "nodes",
    Array.from(addresses, (address) => ({ key: ipBytes(address) })),
  );
  const drop = (hook: "input" | "forward", side: "source" | "destination", inverted: boolean) =>
    batch
      .addChain(table, hook, { type: "filter", hook, priority: -300 })
      .addRule(table, hook, [
        ...toOverlay,
        nft.loadAddress(family, side, 8),
        nft.lookup({ set: "nodes", key: 8, inverted }),
        nft.verdict({ type: "drop" }),
      ]);
  drop("input", "source", true);
  // A packet of a pod to another node is masqueraded, and would pass there as a packet of this node.
  drop("forward", "destination", false);
  // Another node may have further addresses, which this one does not know. So pods reach this port only at other pods.
  const [own, all] = [podCidrs, clusterCidrs].map((ranges) => ranges.find((each) => each.family === family));
  const isIn = (side: "source" | "destination", how: "==" | "!=", range: Cidr) => [
    nft.loadAddress(family, side, 8),
    nft.truncateAddress(family, 8, range.prefixLength),
    nft.compare(8, how, ipBytes(formatIp(range))),
  ];
  if (own && all) {
    batch.addRule(table, "forward", [
      ...toOverlay,
      ...isIn("source", "==", own),
      ...isIn("destination", "!=", all),
      nft.verdict({ type: "drop" }),
    ]);
  }
  socket.commit(batch);
}

const toOverlay: readonly Expression[] = nft.isForPort("udp", overlayPort, 8);
