/**
 * Builds the tunnels' nf_tables table for one IP family. It restricts who may send what into the pod network, and lets
 * VXLAN, WireGuard and the probes share a single UDP flow (docs/internals/networking.md#one-udp-flow-for-all-tunnels).
 * Pure.
 *
 * Ports are rewritten statelessly: before connection tracking on egress, and after all firewalls on ingress. The host's
 * firewall therefore sees the same ports as the wire.
 */
import {
  ipAddressToBytes,
  type Cidr,
  cidrOf,
  concatBytes,
  ipFamilyOf,
  formatIp,
  ipBytes,
  type IpFamily,
} from "#lib/base/index.ts";
import { type Expression, type KeyType, nft, NftBatch } from "#lib/netlink/index.ts";
import { localPorts, overlayPort, routeProbePort } from "./overlay-port.ts";
import { routeDestinationsOf } from "./paths/forwarding.ts";
import { probeFirstByte } from "./paths/probe-packet.ts";
import { addressHashOf } from "./ranges.ts";
import type { PeerRoute } from "./types.ts";

export interface OverlayLayout {
  /** The table is named after the VXLAN interface. */
  readonly devices: { readonly vxlan: string; readonly wireguard: string };
  readonly podCidrs: readonly Cidr[];
  /** The cluster-wide pod CIDRs. */
  readonly clusterCidrs: readonly Cidr[];
}

/** Derives a node's MAC address from its first pod CIDR, so that nodes need no ARP. */
export const vtepMacOf = (podCidr: Cidr): Uint8Array => Uint8Array.of(0x0a, 0x6b, ...addressHashOf(formatIp(podCidr)));

export const peerVtepMacOf = ({ podCidr, firstPodCidr = podCidr }: PeerRoute): Uint8Array =>
  vtepMacOf(cidrOf(firstPodCidr));

/**
 * A route cannot specify a UDP port, so the port is encoded in the VXLAN network identifier (VNI), which the receiver
 * ignores.
 */
export const vxlanVniOf = ({ port }: PeerRoute): number => (port === undefined ? 1 : 0x10000 + port);

/** Offsets from the start of the UDP header. `senderMac` is the tail of the inner frame's source address. */
const offsets = { sourcePort: 0, destinationPort: 2, firstByte: 8, networkId: 12, senderMac: 24 } as const;
const vxlanFirstByte = 8;
const accept = nft.verdict({ type: "accept" });
const drop = nft.verdict({ type: "drop" });

/** Replaces the table. */
export function overlayBatch(family: IpFamily, layout: OverlayLayout, peers: readonly PeerRoute[]): NftBatch {
  const table = new Table(family, layout.devices.vxlan);
  const ofVxlan = peers.filter(({ encapsulation }) => encapsulation === "vxlan");
  sharePort(table);
  checkSenders(table, ofVxlan);
  const own = layout.podCidrs.find((each) => each.family === family);
  const all = layout.clusterCidrs.find((each) => each.family === family);
  if (!own || !all) return table.batch;

  // A peer may have addresses that this node does not know, so let pods reach this port only on other pods.
  table.rule("forward", toOverlay, nft.inNetwork("source", "==", own), nft.inNetwork("destination", "!=", all), drop);
  checkSources(table, layout, own, peers);
  translateSources(table, layout, all, peers);
  return table.batch;
}

function sharePort(table: Table): void {
  const setPort = (offset: number, port: number, hasChecksum = true) => [
    nft.immediate(8, portBytes(port)),
    nft.storeUdpPort({ from: 8, offset, hasChecksum }),
  ];
  if (table.family === "IPv4") {
    table.rule(
      "output",
      toOverlay,
      byteIs(offsets.firstByte, "==", vxlanFirstByte),
      byteIs(offsets.networkId, "==", 1),
      setPort(offsets.sourcePort, overlayPort, false),
      load(8, offsets.networkId + 1, 2),
      nft.storeUdpPort({ from: 8, offset: offsets.destinationPort, hasChecksum: false }),
    );
  }
  for (const port of Object.values(localPorts)) {
    table.rule("output", nft.isFromPort("udp", port, 8), setPort(offsets.sourcePort, overlayPort));
  }
  const deliver = (when: readonly Expression[], port: number) =>
    table.rule("deliver", toOverlay, when, setPort(offsets.destinationPort, port));
  deliver(byteIs(offsets.firstByte, "==", probeFirstByte), localPorts.probe);
  deliver(byteIs(offsets.firstByte, "!=", vxlanFirstByte), localPorts.wireguard);
}

/**
 * VXLAN has no authentication, so a frame must come from the host, or the NAT endpoint, that owns the frame's source
 * MAC address.
 */
function checkSenders(table: Table, peers: readonly PeerRoute[]): void {
  const { family, next } = table;
  const isOwnFamily = (address: string) => ipFamilyOf(address) === family;
  const endpointOf = (address: string, port: number) => [ipBytes(address), portBytes(port), new Uint8Array(2)];
  const machines = peers.flatMap((peer) =>
    sendersOf(peer)
      .filter(isOwnFamily)
      .map((address) => ({ peer, address })),
  );
  const flows = peers.filter(({ address, port }) => isOwnFamily(address) && port !== undefined);
  const isVxlan = [...toOverlay, ...byteIs(offsets.firstByte, "==", vxlanFirstByte)];
  const source = nft.loadAddress(family, "source", 8);

  const isMachine = table.set(
    "nodes",
    ["address", "number"],
    machines.map(({ peer, address }) => [ipBytes(address), idOf(peer)]),
  );
  table.rule("input", isVxlan, source, load(next, offsets.senderMac, 4), isMachine, accept);
  const isFlow = table.set(
    "flows",
    ["address", "port", "number"],
    flows.map((peer) => [...endpointOf(peer.address, peer.port!), idOf(peer)]),
  );
  table.rule(
    "input",
    isVxlan,
    source,
    load(next, offsets.sourcePort, 2),
    load(next + 1, offsets.senderMac, 4),
    isFlow,
    accept,
  );
  table.rule("input", isVxlan, drop);

  // A pod's packet to another node is masqueraded, so the other node would mistake it for a packet from this node.
  const isEndpoint = table.set(
    "endpoints",
    ["address", "port"],
    [
      ...machines.map(({ address }) => endpointOf(address, overlayPort)),
      ...flows.map(({ address, port }) => endpointOf(address, port!)),
    ],
  );
  table.rule(
    "forward",
    nft.isProtocol("udp", 8),
    nft.loadAddress(family, "destination", 8),
    nft.loadDestinationPort(next),
    isEndpoint,
    drop,
  );
}

/**
 * WireGuard validates the source addresses of its own packets. These rules validate the source addresses of VXLAN
 * packets, and drop packets that bypass WireGuard.
 */
function checkSources(table: Table, { devices }: OverlayLayout, own: Cidr, peers: readonly PeerRoute[]): void {
  const { family, next } = table;
  const isRouteProbe = (side: Side) => [
    ...nft.isForPort("udp", routeProbePort, 8),
    nft.loadAddress(family, side, 8),
    nft.compare(8, "==", ipAddressToBytes(own)),
  ];
  for (const device of Object.values(devices))
    table.rule("arriving", isDevice("iifname", device), isRouteProbe("destination"), drop);

  const fromVxlan = isDevice("iifname", devices.vxlan);
  const sourcesOf = (peer: PeerRoute) => (peer.encapsulation === "vxlan" ? routeDestinationsOf(peer) : []);
  for (const [length, ranges] of rangesByLength(family, peers, sourcesOf)) {
    const isSender = table.set(
      `sources-${length}`,
      ["address", "number"],
      ranges.map(({ peer, range }) => [ipAddressToBytes(range), idOf(peer)]),
    );
    const mac = nft.payload({ into: next, base: "link", offset: 8, length: 4 });
    table.rule("arriving", fromVxlan, loadPrefix(family, "source", length), mac, isSender, accept);
  }
  table.rule("arriving", fromVxlan, drop);

  table.rule("arriving", isDevice("iifname", devices.wireguard), accept);
  table.rule("arriving", isRouteProbe("destination"), accept);
  table.rule("leaving", isDevice("oifname", devices.wireguard), accept);
  table.rule("leaving", isRouteProbe("source"), accept);
  const secretOf = ({ encapsulation, podCidr }: PeerRoute) =>
    encapsulation === "wireguard" || encapsulation === "blocked" ? [podCidr] : [];
  for (const [length, ranges] of rangesByLength(family, peers, secretOf)) {
    const isEncrypted = table.set(
      `encrypted-${length}`,
      ["address"],
      ranges.map(({ range }) => [ipAddressToBytes(range)]),
    );
    table.rule("arriving", loadPrefix(family, "source", length), isEncrypted, drop);
    table.rule("leaving", loadPrefix(family, "destination", length), isEncrypted, drop);
  }
  const nodes = nodeAddressesOf(
    family,
    peers.filter((peer) => secretOf(peer).length > 0),
  );
  const toNode = [nft.loadAddress(family, "destination", 8), table.set("encrypted-nodes", ["address"], nodes)];
  table.rule("leaving", nft.inNetwork("source", "==", own), toNode, drop);
}

function translateSources(table: Table, { devices }: OverlayLayout, cluster: Cidr, peers: readonly PeerRoute[]): void {
  const { family } = table;
  // The peer accepts only pod network addresses, and its reply must return through the tunnel.
  for (const device of Object.values(devices)) {
    table.rule("translate", isDevice("oifname", device), nft.inNetwork("source", "!=", cluster), nft.masquerade());
  }
  // Only the first NAT rule applies, so this no-op SNAT keeps pod traffic to a node behind NAT from being masqueraded.
  table.rule(
    "translate",
    nft.inNetwork("source", "==", cluster),
    nft.loadAddress(family, "destination", 8),
    table.set("behind-nat", ["address"], nodeAddressesOf(family, peers)),
    nft.loadAddress(family, "source", 8),
    nft.sourceNat(family, 8),
  );
}

const chains = {
  arriving: { type: "filter", hook: "prerouting", priority: -300 },
  input: { type: "filter", hook: "input", priority: -300 },
  deliver: { type: "filter", hook: "input", priority: 1_000_000 },
  forward: { type: "filter", hook: "forward", priority: -300 },
  output: { type: "filter", hook: "output", priority: -310 },
  leaving: { type: "filter", hook: "postrouting", priority: 0 },
  translate: { type: "nat", hook: "postrouting", priority: 99 },
} as const;

class Table {
  readonly family: IpFamily;
  readonly batch: NftBatch;
  /** The first register after a loaded address. */
  readonly next: number;
  readonly #name: string;
  readonly #chains = new Set<string>();

  constructor(family: IpFamily, name: string) {
    this.family = family;
    this.batch = new NftBatch(family).addTable(name).deleteTable(name).addTable(name);
    this.next = 8 + nft.addressRegisters(family);
    this.#name = name;
  }

  /** Adds a rule, creating its chain on first use. */
  rule(chain: keyof typeof chains, ...parts: readonly (Expression | readonly Expression[])[]): void {
    if (!this.#chains.has(chain)) this.batch.addChain(this.#name, chain, chains[chain]);
    this.#chains.add(chain);
    this.batch.addRule(this.#name, chain, parts.flat());
  }

  /** Creates a set, and returns the expression that looks up the first registers in that set. */
  set(set: string, key: readonly KeyType[], elements: readonly (readonly Uint8Array[])[]): Expression {
    this.batch.addSet(this.#name, set, { key });
    this.batch.addElements(
      this.#name,
      set,
      elements.map((parts) => ({ key: concatBytes(parts) })),
    );
    return nft.lookup({ set, key: 8 });
  }
}

type Side = "source" | "destination";

const toOverlay: readonly Expression[] = nft.isForPort("udp", overlayPort, 8);
const portBytes = (port: number): Uint8Array => Uint8Array.of(port >> 8, port & 255);
const idOf = (peer: PeerRoute): Uint8Array => peerVtepMacOf(peer).subarray(2);
const sendersOf = ({ address, senders = [address] }: PeerRoute): readonly string[] => senders;
const load = (into: number, offset: number, length: number) => nft.payload({ into, base: "transport", offset, length });
const byteIs = (offset: number, how: "==" | "!=", value: number) => [
  load(8, offset, 1),
  nft.compare(8, how, Uint8Array.of(value)),
];
const isDevice = (key: "iifname" | "oifname", name: string) => [
  nft.loadMeta(key, 8),
  nft.nameMatches(8, name, { exact: true }),
];
const loadPrefix = (family: IpFamily, side: Side, length: number) => [
  nft.loadAddress(family, side, 8),
  nft.truncateAddress(family, 8, length),
];

const nodeAddressesOf = (family: IpFamily, peers: readonly PeerRoute[]) =>
  peers.flatMap(({ nodeAddress }) =>
    nodeAddress && ipFamilyOf(nodeAddress) === family ? [[ipBytes(nodeAddress)]] : [],
  );

function rangesByLength(
  family: IpFamily,
  peers: readonly PeerRoute[],
  rangesOf: (peer: PeerRoute) => readonly string[],
) {
  const all = peers.flatMap((peer) => rangesOf(peer).map((range) => ({ peer, range: cidrOf(range) })));
  return Map.groupBy(
    all.filter(({ range }) => range.family === family),
    ({ range }) => range.prefixLength,
  );
}
