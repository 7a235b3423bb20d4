/**
 * Manages the routes to other nodes' pods, and the tunnel interfaces and rules.
 *
 * ```
 * 10.42.1.0/24 via <node>                                                   a plain route
 * 10.42.2.0/24 encap ip id 1 dst <node> via 10.42.2.0 dev <vxlan> onlink    VXLAN (RFC 7348)
 * 10.42.3.0/24 dev <wireguard>                                              WireGuard
 * blackhole 10.42.0.0/16                                                    nothing leaves by the default route
 * ```
 *
 * Each VXLAN route specifies its destination host, so the interface needs no address learning or forwarding table.
 * Either IP family can be tunneled over either family.
 */
import {
  type Cidr,
  cidrContains,
  cidrOf,
  ipFamilyOf,
  formatCidr,
  formatIp,
  hostCidr,
  ipFamilies,
  type IpFamily,
} from "#lib/base/index.ts";
import {
  kernelSupportsFamily,
  NftBatch,
  NftSocket,
  type RouteRequest,
  type RouteSocket,
  RTPROT_KUBUN,
} from "#lib/netlink/index.ts";
import { overlayPort } from "./overlay-port.ts";
import { vtepMacOf, peerVtepMacOf, vxlanVniOf, overlayBatch, type OverlayLayout } from "./overlay-rules.ts";
import { innerMtu, ipv6MtuMin } from "./paths/forwarding.ts";
import { gatewayOf } from "./ranges.ts";
import type { PeerRoute, PathProbeConfig } from "./types.ts";

/**
 * Policy routing tables, used only for packets from certain sources. `routeProbes` lets probes test a plain route before
 * pods use it. `nodes` lets pods, but not host processes, reach nodes behind NAT through a tunnel.
 */
const tables = { routeProbes: 8_476, nodes: 8_472 } as const;
const rulePriorities = { routeProbes: 86, nodes: 87 } as const;
const tunnels = ["vxlan", "wireguard"] as const;
type Tunnel = (typeof tunnels)[number];

export const noPathProbes: PathProbeConfig = { routeProbes: [], probesTunnels: false };

export interface OverlayState extends PathProbeConfig {
  readonly peers: readonly PeerRoute[];
  /** MTU of the interfaces that reach the other nodes. */
  readonly mtu: number;
  readonly mustEncrypt: boolean;
}

export class Overlay {
  readonly #layout: OverlayLayout;
  /** Fingerprint of the nf_tables table last committed for each IP family. */
  readonly #committed = new Map<IpFamily, string>();
  /** Sources whose routing table is known to be empty and to have no rule. */
  readonly #unused = new Set<string>();

  constructor(layout: OverlayLayout) {
    this.#layout = layout;
  }

  /** Removes all unencrypted routes that an earlier process left behind. */
  removeCleartextRoutes(route: RouteSocket): void {
    const { clusterCidrs, devices } = this.#layout;
    for (const range of clusterCidrs) route.setRoute(blackholeOf(range));
    const vxlan = route.link(devices.vxlan);
    if (vxlan !== undefined) route.deleteLink(vxlan.index);
    for (const { destination, gateway } of this.#peerRoutes(route)) if (gateway) route.deleteRoute({ destination });
  }

  /**
   * Applies as much as possible, and returns the errors. One unreachable node does not block the routes to the others.
   */
  apply(route: RouteSocket, state: OverlayState): readonly unknown[] {
    const { devices, podCidrs, clusterCidrs } = this.#layout;
    const errors: unknown[] = [];
    const attempt = <T>(body: () => T): T | undefined => {
      try {
        return body();
      } catch (error) {
        return void errors.push(error);
      }
    };
    const peers = state.peers.filter(({ podCidr }) => this.#ownRange(podCidr));
    const ruled = peers.filter(({ encapsulation, nodeAddress }) => encapsulation !== "routes" || nodeAddress);
    const hasRules = ruled.length > 0 || state.probesTunnels;
    for (const range of clusterCidrs.filter(({ family }) => kernelSupportsFamily(family))) {
      attempt(() =>
        hasRules || state.mustEncrypt ? route.setRoute(blackholeOf(range)) : route.deleteRoute(blackholeOf(range)),
      );
    }
    // Install the rules before the interfaces, so that a packet from an unknown host never reaches an unprotected
    // interface.
    const isGuarded = hasRules && attempt(() => this.#setRules(ruled) ?? true);
    const used = tunnels.filter((tunnel) => isGuarded && peers.some(({ encapsulation }) => encapsulation === tunnel));
    const indexes = new Map(used.map((tunnel) => [tunnel, attempt(() => this.#prepareDevice(route, tunnel, state))]));

    const inForce = peers.flatMap((peer) => {
      const request = attempt(() => this.#setRoute(route, peer, { indexes, linkMtu: state.mtu }));
      return request ? { peer, request } : [];
    });
    const kept = new Set(inForce.map(({ request }) => request.destination));
    for (const { destination } of this.#peerRoutes(route))
      if (!kept.has(destination)) route.deleteRoute({ destination });
    for (const tunnel of tunnels.filter((each) => !used.includes(each))) {
      const device = route.link(devices[tunnel]);
      if (device !== undefined) route.deleteLink(device.index);
    }
    if (!hasRules) attempt(() => this.#setRules(undefined));

    const toNodes = inForce.flatMap(({ peer, request }) =>
      peer.nodeAddress ? { ...request, destination: hostCidr(peer.nodeAddress) } : [],
    );
    const routeProbes = state.routeProbes.map(({ address, gateway }) => ({ destination: hostCidr(address), gateway }));
    for (const range of clusterCidrs) attempt(() => this.#setTable(route, "nodes", formatCidr(range), toNodes));
    for (const range of podCidrs)
      attempt(() => this.#setTable(route, "routeProbes", hostCidr(formatIp(range)), routeProbes));
    return errors;
  }

  /** Returns undefined if the peer gets no route. */
  #setRoute(
    route: RouteSocket,
    peer: PeerRoute,
    { indexes, linkMtu }: { readonly indexes: ReadonlyMap<string, number | undefined>; readonly linkMtu: number },
  ): RouteRequest | undefined {
    const { encapsulation, podCidr, address, source, mtu } = peer;
    const range = cidrOf(podCidr);
    // Peers identify this node by this source address. Packets that this node only forwards use a different source
    // address.
    let request: RouteRequest = {
      destination: formatCidr(range),
      preferredSource: gatewayOf(this.#ownRange(podCidr)!),
      mtu,
    };
    const interfaceIndex = indexes.get(encapsulation);
    if (encapsulation === "routes") {
      // With `--pod-network routes`, the network's routers know the nodes' pod CIDRs.
      const router = route.routeTowards(address);
      const next = router?.gateway
        ? { gateway: router.gateway, interfaceIndex: router.interfaceIndex }
        : { gateway: address };
      request = { ...request, ...next, mtu: mtu !== undefined && mtu < linkMtu ? mtu : undefined };
    } else if (interfaceIndex === undefined) {
      return undefined;
    } else if (encapsulation === "vxlan") {
      const gateway = formatIp(range);
      route.setNeighbour({ interfaceIndex, address: gateway, mac: peerVtepMacOf(peer) });
      const tunnel = { id: vxlanVniOf(peer), destination: address, source };
      request = { ...request, interfaceIndex, gateway, onlink: true, tunnel };
    } else {
      request = { ...request, interfaceIndex };
    }
    route.setRoute(request);
    return request;
  }

  /** Returns the interface index. The WireGuard interface must already exist. */
  #prepareDevice(route: RouteSocket, tunnel: Tunnel, { peers, mtu: linkMtu }: OverlayState): number {
    const { devices, podCidrs } = this.#layout;
    const name = devices[tunnel];
    const outer = peers.some(({ encapsulation, address }) => encapsulation === tunnel && ipFamilyOf(address) === "IPv6")
      ? "IPv6"
      : "IPv4";
    const mtu = Math.max(
      innerMtu(tunnel, outer, linkMtu),
      podCidrs.some(({ family }) => family === "IPv6") ? ipv6MtuMin : 0,
    );
    const mac = vtepMacOf(podCidrs[0]!);
    if (tunnel === "vxlan" && route.link(name) === undefined) route.addVxlan({ name, port: overlayPort, mtu, mac });
    const link = route.link(name);
    if (link === undefined) throw new Error(`the device ${name} is missing`);
    const { index } = link;
    // Peers compute this MAC address, so an address assigned by udev would make the node unreachable.
    if (tunnel === "vxlan" && !Buffer.from(link.address).equals(mac)) route.setLink(index, { mac });
    if (link.mtu !== mtu) route.setLink(index, { mtu });
    if (!link.up) {
      if (kernelSupportsFamily("IPv6") && mtu >= ipv6MtuMin) route.disableIpv6Autoconfiguration(index);
      route.setUp(index);
    }
    // Masqueraded packets use the interface's address. If the interface had no address, those packets would look like
    // the node's own packets.
    for (const range of podCidrs) route.addAddress({ interfaceIndex: index, address: hostCidr(formatIp(range)) });
    return index;
  }

  /** Covers both IP families, because the interfaces listen on both. Without `peers`, removes the tables. */
  #setRules(peers: readonly PeerRoute[] | undefined): void {
    const table = this.#layout.devices.vxlan;
    const content = JSON.stringify(peers?.map((peer) => ({ ...peer, mtu: undefined })));
    for (const family of ipFamilies.filter(kernelSupportsFamily)) {
      using socket = new NftSocket(family);
      const fingerprint = () => `${socket.table(table)?.handle} ${socket.rules(table).length} ${content}`;
      if (peers === undefined) {
        if (socket.table(table) !== undefined) socket.commit(new NftBatch(family).deleteTable(table));
      } else if (this.#committed.get(family) !== fingerprint()) {
        socket.commit(overlayBatch(family, this.#layout, peers));
        this.#committed.set(family, fingerprint());
      }
    }
  }

  /** Routes packets from the CIDR `source` using the given routes of the same IP family. */
  #setTable(route: RouteSocket, name: keyof typeof tables, source: string, all: readonly RouteRequest[]): void {
    const family = ipFamilyOf(source);
    const wanted = all.filter(({ destination }) => ipFamilyOf(destination) === family);
    if (!kernelSupportsFamily(family) || (wanted.length === 0 && this.#unused.has(source))) return;
    const table = tables[name];
    const rule = { source, table, priority: rulePriorities[name] };
    const probeAddress = { interfaceIndex: route.link("lo")!.index, address: source, scope: "host" } as const;
    const kept = new Set(wanted.map(({ destination }) => destination));
    for (const { destination } of route.routes(family, table))
      if (!kept.has(destination)) route.deleteRoute({ destination, table });
    if (wanted.length === 0) {
      route.deleteRule(rule);
      if (name === "routeProbes") route.deleteAddress(probeAddress);
      this.#unused.add(source);
      return;
    }
    this.#unused.delete(source);
    if (name === "routeProbes") route.addAddress(probeAddress);
    route.addRule(rule);
    // A node can publish an invalid gateway, such as a broadcast address. Skip that route, so that only the probe to
    // that node fails.
    for (const request of wanted) route.setRouteIfValid({ ...request, table });
  }

  /** Returns kubun's routes to cluster CIDRs that go through a gateway or WireGuard. */
  #peerRoutes(route: RouteSocket) {
    const wireguard = route.link(this.#layout.devices.wireguard)?.index;
    return this.#layout.clusterCidrs.flatMap((cluster) =>
      route
        .routes(cluster.family)
        .filter(
          ({ protocol, gateway, interfaceIndex }) =>
            protocol === RTPROT_KUBUN && (gateway || interfaceIndex === wireguard),
        )
        .filter(({ destination }) => cidrContains(cluster, cidrOf(destination))),
    );
  }

  #ownRange(other: string): Cidr | undefined {
    return this.#layout.podCidrs.find(({ family }) => family === ipFamilyOf(other));
  }
}

const blackholeOf = (cluster: Cidr): RouteRequest => ({ destination: formatCidr(cluster), type: "blackhole" });
