/**
 * rtnetlink (rtnetlink(7)): links, addresses, routes and neighbors of the network namespace in which the socket was
 * created.
 */
import {
  addressBits,
  anyAddress,
  ipFamilyOf,
  formatIpBytes,
  hostCidr,
  ipBytes,
  type IpFamily,
} from "#lib/base/index.ts";
import { decodeAttributes, decodeString, decodeU32, NLM_F, type NetlinkMessage, type MessageWriter } from "./codec.ts";
import { addressFamilyNumbers } from "./families.ts";
import { isErrno, NETLINK, NetlinkSocket } from "./socket.ts";

const RTM = {
  newLink: 16,
  deleteLink: 17,
  getLink: 18,
  newAddress: 20,
  deleteAddress: 21,
  getAddress: 22,
  newRoute: 24,
  deleteRoute: 25,
  getRoute: 26,
  newNeighbour: 28,
  newRule: 32,
  deleteRule: 33,
} as const;
const IFLA = {
  address: 1,
  name: 3,
  mtu: 4,
  link: 5,
  master: 10,
  linkInfo: 18,
  afSpec: 26,
  group: 27,
  netnsFd: 28,
} as const;
const IFLA_INFO = { kind: 1, data: 2 } as const;
const VETH_INFO_PEER = 1;
const IFLA_INET6_ADDR_GEN_MODE = 8;
const ADDR_GEN_MODE_NONE = 1;
const IFF_UP = 1;
const IFF_RUNNING = 0x40;
const IFA = { address: 1, local: 2, lifetimes: 6 } as const;
const IFA_F_NODAD = 2;
const forever = 0xffffffff;
const RTA = {
  destination: 1,
  interface: 4,
  gateway: 5,
  preferredSource: 7,
  metrics: 8,
  table: 15,
  tunnelType: 21,
  tunnel: 22,
} as const;
const RTAX = { lock: 1, mtu: 2 } as const;
const RTN = { unicast: 1, local: 2, blackhole: 6 } as const;
const FRA = { source: 2, priority: 6, table: 15, protocol: 21 } as const;
const FR_ACT_TO_TBL = 1;
/** Lightweight tunnel encapsulation types, for devices that take the outer IP header from the route. */
const LWTUNNEL_ENCAP = { IPv4: 2, IPv6: 4 } as const;
const LWTUNNEL_IP = { id: 1, destination: 2, source: 3, flags: 6 } as const;
const TUNNEL_CSUM = 1;
const IFLA_VXLAN = { learning: 7, port: 15, collectMetadata: 25 } as const;
const NDA = { destination: 1, linkLayerAddress: 2 } as const;
const NUD_PERMANENT = 0x80;
const RTNH_F_ONLINK = 4;
/** Placeholder in the message header for any table number above 255. */
const RT_TABLE_COMPAT = 252;
const RT_TABLE_MAIN = 254;
const RT_TABLE_LOCAL = 255;

/** Marks kubun's routes, so that stale ones can be found. `ip route` shows it as `proto 86`. */
export const RTPROT_KUBUN = 86;
/** Marks the routes that the kernel creates for each address of a device. */
export const RTPROT_KERNEL = 2;

/** Route and address scopes (rtnetlink(7)). */
export const routeScopes = { universe: 0, link: 253, host: 254 } as const;
export type RouteScope = keyof typeof routeScopes;

export interface Link {
  readonly index: number;
  readonly name: string;
  /** Such as `veth` or `tun`. Empty for a physical interface. */
  readonly kind: string;
  readonly up: boolean;
  /** Both ends are up, and the kernel has started the queue. */
  readonly running: boolean;
  readonly mtu: number;
  readonly address: Uint8Array;
  /** Index of a veth's peer in the peer's namespace, or 0. */
  readonly peerIndex: number;
  /** Index of the bridge or bond that this link is attached to, or 0. */
  readonly masterIndex: number;
}

export interface Route {
  /** A CIDR such as `10.42.0.0/24`. `0.0.0.0/0` or `::/0` for the default route. */
  readonly destination: string;
  readonly interfaceIndex: number;
  readonly gateway?: string;
  readonly preferredSource?: string;
  readonly protocol: number;
}

export interface RouteRequest {
  readonly destination: string;
  readonly interfaceIndex?: number;
  readonly gateway?: string;
  readonly preferredSource?: string;
  /** Treats the gateway as directly reachable on the interface, even without a route to it. */
  readonly onlink?: boolean;
  /** For a device from `addVxlan`: the VNI and the remote endpoint, which may be of either family. */
  readonly tunnel?: { readonly id: number; readonly destination: string; readonly source?: string | undefined };
  /** With `local`, packets to the destination are delivered to this machine. With `blackhole`, they are dropped. */
  readonly type?: keyof typeof RTN;
  /** Defaults to the device's MTU. */
  readonly mtu?: number | undefined;
  /** Defaults to the main table. */
  readonly table?: number;
}

/** A policy routing rule: packets from the CIDR `source` are looked up in `table` first. */
interface RoutingRule {
  readonly source: string;
  readonly table: number;
  readonly priority: number;
}

interface AddressRequest {
  readonly interfaceIndex: number;
  /** In CIDR notation, such as `10.42.0.1/32`. */
  readonly address: string;
  /** With `host`, the kernel does not choose the address as the source of packets to other machines. */
  readonly scope?: RouteScope;
}

export class RouteSocket implements Disposable {
  readonly #netlink = new NetlinkSocket(NETLINK.route);

  [Symbol.dispose](): void {
    this.#netlink[Symbol.dispose]();
  }

  /** Finds a link by its name or its index. */
  link(key: string | number): Link | undefined {
    try {
      const answer = this.#netlink.get(`look up link ${key}`, RTM.getLink, (writer) => {
        linkHeader(writer, typeof key === "number" ? { index: key } : {});
        if (typeof key === "string") writer.attributeString(IFLA.name, key);
      });
      return decodeLink(answer);
    } catch (error) {
      if (isErrno(error, "ENODEV")) return undefined;
      throw error;
    }
  }

  links(): Link[] {
    return this.#netlink.dump("list links", RTM.getLink, (writer) => linkHeader(writer, {})).map(decodeLink);
  }

  /** Creates both ends, the peer in the namespace `netnsFd`. Both are down. Throws EEXIST if a name is taken. */
  addVeth(options: {
    readonly name: string;
    readonly mac: Uint8Array;
    readonly mtu: number;
    readonly peer: { readonly name: string; readonly mac: Uint8Array; readonly netnsFd?: number };
  }): void {
    const flags = NLM_F.create | NLM_F.exclusive;
    this.#netlink.change(`add veth ${options.name}`, RTM.newLink, flags, (writer) => {
      linkHeader(writer, {});
      writer.attributeString(IFLA.name, options.name);
      writer.attributeU32(IFLA.mtu, options.mtu);
      writer.attribute(IFLA.address, options.mac);
      writer.nested(IFLA.linkInfo, () => {
        writer.attributeString(IFLA_INFO.kind, "veth");
        writer.nested(IFLA_INFO.data, () => {
          writer.nested(VETH_INFO_PEER, () => {
            linkHeader(writer, {});
            writer.attributeString(IFLA.name, options.peer.name);
            writer.attributeU32(IFLA.mtu, options.mtu);
            writer.attribute(IFLA.address, options.peer.mac);
            if (options.peer.netnsFd !== undefined) writer.attributeU32(IFLA.netnsFd, options.peer.netnsFd);
          });
        });
      });
    });
  }

  /** Adds a device of a kind that needs no parameters, e.g. `dummy`. */
  addDevice(options: { readonly name: string; readonly kind: string }): void {
    const flags = NLM_F.create | NLM_F.exclusive;
    this.#netlink.change(`add ${options.kind} ${options.name}`, RTM.newLink, flags, (writer) => {
      linkHeader(writer, {});
      writer.attributeString(IFLA.name, options.name);
      writer.nested(IFLA.linkInfo, () => writer.attributeString(IFLA_INFO.kind, options.kind));
    });
  }

  /**
   * Adds a VXLAN device that takes its remote endpoints from routes and does not learn addresses. Throws EEXIST if the
   * name is taken.
   */
  addVxlan(options: {
    readonly name: string;
    readonly port: number;
    readonly mtu: number;
    readonly mac: Uint8Array;
  }): void {
    const flags = NLM_F.create | NLM_F.exclusive;
    this.#netlink.change(`add vxlan ${options.name}`, RTM.newLink, flags, (writer) => {
      linkHeader(writer, {});
      writer.attributeString(IFLA.name, options.name);
      writer.attributeU32(IFLA.mtu, options.mtu);
      writer.attribute(IFLA.address, options.mac);
      writer.nested(IFLA.linkInfo, () => {
        writer.attributeString(IFLA_INFO.kind, "vxlan");
        writer.nested(IFLA_INFO.data, () => {
          writer.attributeU8(IFLA_VXLAN.learning, 0);
          writer.attributeU8(IFLA_VXLAN.collectMetadata, 1);
          writer.attribute(IFLA_VXLAN.port, Uint8Array.of(options.port >> 8, options.port & 255));
        });
      });
    });
  }

  setUp(index: number): void {
    this.#netlink.change(`set link ${index} up`, RTM.newLink, 0, (writer) =>
      linkHeader(writer, { index, flags: IFF_UP, change: IFF_UP }),
    );
  }

  setDown(index: number): void {
    this.#netlink.change(`set link ${index} down`, RTM.newLink, 0, (writer) =>
      linkHeader(writer, { index, flags: 0, change: IFF_UP }),
    );
  }

  /** Sets any of name (the link must be down), MTU, MAC, group and master; `netnsFd` moves the link there. */
  setLink(
    index: number,
    change: {
      readonly name?: string;
      readonly group?: number;
      readonly mtu?: number;
      readonly mac?: Uint8Array;
      readonly netnsFd?: number;
      /** Index of a bridge to attach the link to. */
      readonly master?: number;
    },
  ): void {
    this.#netlink.change(`change link ${index}`, RTM.newLink, 0, (writer) => {
      linkHeader(writer, { index });
      if (change.name !== undefined) writer.attributeString(IFLA.name, change.name);
      if (change.mtu !== undefined) writer.attributeU32(IFLA.mtu, change.mtu);
      if (change.mac !== undefined) writer.attribute(IFLA.address, change.mac);
      if (change.group !== undefined) writer.attributeU32(IFLA.group, change.group);
      if (change.netnsFd !== undefined) writer.attributeU32(IFLA.netnsFd, change.netnsFd);
      if (change.master !== undefined) writer.attributeU32(IFLA.master, change.master);
    });
  }

  /**
   * Prevents the link from getting an IPv6 link-local address, so it sends no router solicitations and skips duplicate
   * address detection. Call this before bringing the link up.
   */
  disableIpv6Autoconfiguration(index: number): void {
    this.#netlink.change(`configure link ${index}`, RTM.newLink, 0, (writer) => {
      linkHeader(writer, { index });
      writer.nested(IFLA.afSpec, () =>
        writer.nested(addressFamilyNumbers.IPv6, () =>
          writer.attributeU8(IFLA_INET6_ADDR_GEN_MODE, ADDR_GEN_MODE_NONE),
        ),
      );
    });
  }

  /** Deleting one end of a veth deletes both. Returns false when there is no such link. */
  deleteLink(index: number): boolean {
    return this.#unless(["ENODEV"], () =>
      this.#netlink.change(`delete link ${index}`, RTM.deleteLink, 0, (writer) => linkHeader(writer, { index })),
    );
  }

  /**
   * Deletes all links in a group for the cost of one, because the kernel waits about 15 ms for readers regardless of
   * the number of links. Returns false if there are none.
   */
  deleteLinkGroup(group: number): boolean {
    return this.#unless(["ENODEV"], () =>
      this.#netlink.change(`delete links of group ${group}`, RTM.deleteLink, 0, (writer) => {
        linkHeader(writer, {});
        writer.attributeU32(IFLA.group, group);
      }),
    );
  }

  /**
   * Adds an address that is usable immediately, without duplicate address detection. Returns false if it already
   * exists.
   */
  addAddress(request: AddressRequest): boolean {
    const flags = NLM_F.create | NLM_F.exclusive;
    const isNew = this.#unless(["EEXIST"], () =>
      this.#netlink.change(`add address ${request.address}`, RTM.newAddress, flags, (writer) =>
        addressBody(writer, request),
      ),
    );
    // For IPv6, the kernel adds its own local route asynchronously, and drops packets until then.
    if (ipFamilyOf(request.address) === "IPv6") this.#unless(["ENETDOWN"], () => this.setRoute(localRoute(request)));
    return isNew;
  }

  /** Returns false if the address did not exist. */
  deleteAddress(request: AddressRequest): boolean {
    if (ipFamilyOf(request.address) === "IPv6") this.deleteRoute(localRoute(request));
    return this.#unless(["EADDRNOTAVAIL", "ENODEV", "ENXIO"], () =>
      this.#netlink.change(`delete address ${request.address}`, RTM.deleteAddress, 0, (writer) =>
        addressBody(writer, request),
      ),
    );
  }

  addresses(family: IpFamily): { readonly interfaceIndex: number; readonly address: string; readonly scope: number }[] {
    return this.#netlink
      .dump("list addresses", RTM.getAddress, (writer) => writer.u8(addressFamilyNumbers[family], 0, 0, 0).u32(0))
      .map((message) => {
        const attributes = decodeAttributes(message.body.subarray(8));
        const address = attributes.get(IFA.local) ?? attributes.get(IFA.address);
        return {
          interfaceIndex: decodeU32(message.body.subarray(4)),
          address: `${address === undefined ? "" : formatIpBytes(address)}/${message.body[1] ?? 0}`,
          scope: message.body[3] ?? 0,
        };
      });
  }

  /** Adds or replaces a route. The scope is derived: `host` for local routes, `link` without a gateway. */
  setRoute(route: RouteRequest): void {
    this.#netlink.change(`add route ${route.destination}`, RTM.newRoute, NLM_F.create | NLM_F.replace, (writer) =>
      routeBody(writer, route),
    );
  }

  /** Deletes only kubun's routes. Returns false when there was none. */
  deleteRoute(route: RouteRequest): boolean {
    return this.#unless(["ESRCH", "ENODEV"], () =>
      this.#netlink.change(`delete route ${route.destination}`, RTM.deleteRoute, 0, (writer) =>
        routeBody(writer, route, scopeAny),
      ),
    );
  }

  /** Returns false if the kernel rejects the gateway. */
  setRouteIfValid(route: RouteRequest): boolean {
    return this.#unless(["EINVAL", "ENETUNREACH", "EHOSTUNREACH"], () => this.setRoute(route));
  }

  /** Returns false if the rule already exists. */
  addRule(rule: RoutingRule): boolean {
    const flags = NLM_F.create | NLM_F.exclusive;
    return this.#unless(["EEXIST"], () =>
      this.#netlink.change(`add routing rule from ${rule.source}`, RTM.newRule, flags, (writer) =>
        ruleBody(writer, rule),
      ),
    );
  }

  /** Returns false if the rule did not exist, or the kernel lacks policy routing. */
  deleteRule(rule: RoutingRule): boolean {
    return this.#unless(["ENOENT", "EOPNOTSUPP", "EAFNOSUPPORT"], () =>
      this.#netlink.change(`delete routing rule from ${rule.source}`, RTM.deleteRule, 0, (writer) =>
        ruleBody(writer, rule),
      ),
    );
  }

  /** Returns the source address that the kernel would use to reach `address`, or undefined if there is no route. */
  sourceTowards(address: string): string | undefined {
    return this.routeTowards(address)?.preferredSource;
  }

  /** Returns the route that the kernel selects for an address, from any table, or undefined if there is none. */
  routeTowards(address: string): Route | undefined {
    try {
      return this.#routeTo(address);
    } catch (error) {
      if (isErrno(error, "ENETUNREACH", "EHOSTUNREACH", "EACCES", "EINVAL", "EOPNOTSUPP")) return undefined;
      throw error;
    }
  }

  #routeTo(address: string): Route {
    const answer = this.#netlink.get(`look up the route to ${address}`, RTM.getRoute, (writer) => {
      const family = ipFamilyOf(address);
      writer.u8(addressFamilyNumbers[family], addressBits[family], 0, 0, 0, 0, 0, 0).u32(0);
      writer.attribute(RTA.destination, ipBytes(address));
    });
    return decodeRoute(answer);
  }

  /** Returns the unicast routes of a table. */
  routes(family: IpFamily, table = RT_TABLE_MAIN): Route[] {
    return this.#netlink
      .dump("list routes", RTM.getRoute, (writer) =>
        writer.u8(addressFamilyNumbers[family], 0, 0, 0, 0, 0, 0, 0).u32(0),
      )
      .filter(
        ({ body }) => body[0] === addressFamilyNumbers[family] && body[7] === RTN.unicast && tableOf(body) === table,
      )
      .map(decodeRoute);
  }

  /** Sets a permanent neighbor entry, which makes ARP and neighbor discovery unnecessary. */
  setNeighbour(options: { readonly interfaceIndex: number; readonly address: string; readonly mac: Uint8Array }): void {
    const flags = NLM_F.create | NLM_F.replace;
    this.#netlink.change(`add neighbour ${options.address}`, RTM.newNeighbour, flags, (writer) => {
      writer
        .u8(addressFamilyNumbers[ipFamilyOf(options.address)], 0, 0, 0)
        .u32(options.interfaceIndex)
        .u16(NUD_PERMANENT)
        .u8(0, 1);
      writer.attribute(NDA.destination, ipBytes(options.address));
      writer.attribute(NDA.linkLayerAddress, options.mac);
    });
  }

  #unless(codes: readonly string[], body: () => void): boolean {
    try {
      body();
      return true;
    } catch (error) {
      if (isErrno(error, ...codes)) return false;
      throw error;
    }
  }
}

function linkHeader(
  writer: MessageWriter,
  link: { readonly index?: number; readonly flags?: number; readonly change?: number },
): void {
  writer
    .u8(0, 0)
    .u16(0)
    .u32(link.index ?? 0)
    .u32(link.flags ?? 0)
    .u32(link.change ?? 0);
}

function decodeLink(message: NetlinkMessage): Link {
  const attributes = decodeAttributes(message.body.subarray(16));
  const name = attributes.get(IFLA.name);
  const mtu = attributes.get(IFLA.mtu);
  const peer = attributes.get(IFLA.link);
  const master = attributes.get(IFLA.master);
  const info = attributes.get(IFLA.linkInfo);
  const kind = info && decodeAttributes(info).get(IFLA_INFO.kind);
  return {
    index: decodeU32(message.body.subarray(4)),
    name: name === undefined ? "" : decodeString(name),
    kind: kind === undefined ? "" : decodeString(kind),
    up: (decodeU32(message.body.subarray(8)) & IFF_UP) !== 0,
    running: (decodeU32(message.body.subarray(8)) & IFF_RUNNING) !== 0,
    mtu: mtu === undefined ? 0 : decodeU32(mtu),
    address: attributes.get(IFLA.address) ?? new Uint8Array(0),
    peerIndex: peer === undefined ? 0 : decodeU32(peer),
    masterIndex: master === undefined ? 0 : decodeU32(master),
  };
}

function addressBody(writer: MessageWriter, request: AddressRequest): void {
  const { family, address, prefixLength } = splitPrefix(request.address);
  const { scope = "universe", interfaceIndex } = request;
  writer.u8(addressFamilyNumbers[family], prefixLength, family === "IPv6" ? IFA_F_NODAD : 0, routeScopes[scope]);
  writer.u32(interfaceIndex).attribute(IFA.local, address).attribute(IFA.address, address);
  // In IPv6, an address's scope cannot be set, because the address itself determines it. To keep the address from being
  // chosen as a source, set its preferred lifetime to zero, which marks it as deprecated (RFC 6724).
  if (family === "IPv6" && scope === "host") {
    writer.attribute(IFA.lifetimes, new Uint8Array(Uint32Array.of(0, forever, 0, 0).buffer));
  }
}

const localRoute = ({ address, interfaceIndex }: AddressRequest): RouteRequest => ({
  destination: hostCidr(address.split("/")[0]),
  interfaceIndex,
  type: "local",
});

/** RT_SCOPE_NOWHERE matches every scope in a deletion. */
const scopeAny = 255;

function routeScope(route: RouteRequest): number {
  if (route.type === "local") return routeScopes.host;
  return route.gateway === undefined && route.type !== "blackhole" ? routeScopes.link : routeScopes.universe;
}

function routeBody(writer: MessageWriter, route: RouteRequest, scope = routeScope(route)): void {
  const { family, address, prefixLength } = splitPrefix(route.destination);
  const { type = "unicast", table = type === "local" ? RT_TABLE_LOCAL : RT_TABLE_MAIN, mtu } = route;
  writer.u8(addressFamilyNumbers[family], prefixLength, 0, 0, 0, RTPROT_KUBUN, scope, RTN[type]);
  writer.u32(route.onlink === true ? RTNH_F_ONLINK : 0);
  writer.attributeU32(RTA.table, table);
  if (mtu !== undefined) {
    writer.nested(RTA.metrics, () => {
      // Older kernels apply a route's MTU to forwarded IPv6 only if the MTU is locked.
      if (family === "IPv6") writer.attributeU32(RTAX.lock, 1 << RTAX.mtu);
      writer.attributeU32(RTAX.mtu, mtu);
    });
  }
  if (prefixLength > 0) writer.attribute(RTA.destination, address);
  if (route.interfaceIndex !== undefined) writer.attributeU32(RTA.interface, route.interfaceIndex);
  if (route.gateway !== undefined) writer.attribute(RTA.gateway, ipBytes(route.gateway));
  if (route.preferredSource !== undefined) writer.attribute(RTA.preferredSource, ipBytes(route.preferredSource));
  const { tunnel } = route;
  if (tunnel === undefined) return;
  const outer = ipFamilyOf(tunnel.destination);
  writer.attribute(RTA.tunnelType, Uint8Array.of(LWTUNNEL_ENCAP[outer], 0));
  writer.nested(RTA.tunnel, () => {
    writer.attributeU64be(LWTUNNEL_IP.id, BigInt(tunnel.id));
    writer.attribute(LWTUNNEL_IP.destination, ipBytes(tunnel.destination));
    if (tunnel.source !== undefined) writer.attribute(LWTUNNEL_IP.source, ipBytes(tunnel.source));
    // UDP over IPv6 must have a checksum (RFC 8200).
    if (outer === "IPv6") writer.attribute(LWTUNNEL_IP.flags, Uint8Array.of(0, TUNNEL_CSUM));
  });
}

function ruleBody(writer: MessageWriter, { source, table, priority }: RoutingRule): void {
  const { family, address, prefixLength } = splitPrefix(source);
  writer.u8(addressFamilyNumbers[family], 0, prefixLength, 0, 0, 0, 0, FR_ACT_TO_TBL).u32(0);
  writer.attribute(FRA.source, address).attributeU32(FRA.priority, priority).attributeU32(FRA.table, table);
  // systemd-networkd deletes rules with any other protocol.
  writer.attributeU8(FRA.protocol, RTPROT_KERNEL);
}

const tableOf = (body: Uint8Array): number =>
  body[4] === RT_TABLE_COMPAT ? decodeU32(decodeAttributes(body.subarray(12)).get(RTA.table)!) : body[4]!;

function decodeRoute(message: NetlinkMessage): Route {
  const attributes = decodeAttributes(message.body.subarray(12));
  const destination = attributes.get(RTA.destination);
  const index = attributes.get(RTA.interface);
  const gateway = attributes.get(RTA.gateway);
  const source = attributes.get(RTA.preferredSource);
  const any = message.body[0] === addressFamilyNumbers.IPv6 ? anyAddress.IPv6 : anyAddress.IPv4;
  return {
    destination: `${destination === undefined ? any : formatIpBytes(destination)}/${message.body[1] ?? 0}`,
    interfaceIndex: index === undefined ? 0 : decodeU32(index),
    ...(gateway === undefined ? {} : { gateway: formatIpBytes(gateway) }),
    ...(source === undefined ? {} : { preferredSource: formatIpBytes(source) }),
    protocol: message.body[5] ?? 0,
  };
}

function splitPrefix(text: string) {
  const [address = "", prefix] = text.split("/");
  const family = ipFamilyOf(address);
  return { family, address: ipBytes(address), prefixLength: Number(prefix ?? addressBits[family]) };
}
