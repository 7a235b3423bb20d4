/** Turns paths into kernel configuration: a route for each pod CIDR, and the WireGuard peers. Pure. */
import { isPrivateIp, ipFamilyOf, hostCidr, type IpFamily } from "#lib/base/index.ts";
import { overlayPort } from "../overlay-port.ts";
import type { PeerRoute, Encapsulation } from "../types.ts";
import { type Endpoint, type MeshMember, inSameSite } from "./member.ts";
import { type MeshPath, type PathPlanInput, inSameSegment } from "./plan.ts";
import { memberAddressOf } from "./targets.ts";

export interface ForwardingInput extends PathPlanInput {
  /** Returns the address and port from which a node last answered a probe. */
  readonly endpointOf: (peer: MeshMember) => Endpoint | undefined;
  /**
   * Returns whether the address already has another meaning on this host: a Service, or a host in a network that this
   * host routes to.
   */
  readonly isTaken: (address: string) => boolean;
}

export interface WireGuardPeer {
  readonly key: string;
  /** Undefined until the peer has been discovered. */
  readonly endpoint: Endpoint | undefined;
  /** The CIDRs that are routed to the peer. The peer may send only from these CIDRs. */
  readonly allowedIps: readonly string[];
  /** Whether the kernel keeps the NAT mapping alive, which also works while the agent is down. */
  readonly keepsAlive: boolean;
}

export interface ForwardingPlan {
  /** Keyed by the name of the node that runs the pods. */
  readonly routes: ReadonlyMap<string, readonly PeerRoute[]>;
  readonly wireguard: readonly WireGuardPeer[];
}

/**
 * IPv6's minimum MTU (RFC 8200). If the path cannot carry inner packets of this size, the tunnel's outer packets are
 * fragmented instead.
 */
export const ipv6MtuMin = 1_280;

/** Returns the largest inner packet that fits in an outer packet of `mtu` bytes. */
export function innerMtu(encapsulation: Encapsulation, outer: IpFamily, mtu: number): number {
  const payload = mtu - udpHeaderBytes[outer];
  // WireGuard adds 32 bytes and pads to a multiple of 16. VXLAN adds 8 bytes and an Ethernet header.
  if (encapsulation === "wireguard") return (payload - 32) & ~15;
  return encapsulation === "vxlan" ? payload - 22 : mtu;
}

/** Combined size of the IP and UDP headers. */
export const udpHeaderBytes = { IPv4: 28, IPv6: 48 } as const;

export function planForwarding(input: ForwardingInput, paths: readonly MeshPath[]): ForwardingPlan {
  const { self, peers, endpointOf, isTaken } = input;
  const claims = Map.groupBy(
    [self, ...peers].flatMap(({ addresses, publicAddresses }) => [...new Set([...addresses, ...publicAddresses])]),
    (address) => address,
  );
  /** A node chooses its own address, so an address that could belong to another machine is not routed. */
  const isUnambiguous = (address: string) =>
    claims.get(address)!.length === 1 && isPrivateIp(address) && !isTaken(address);

  const routesOf = (path: MeshPath): readonly PeerRoute[] => {
    const { peer, relay, hops } = path;
    const endpoint = hops[0].encapsulation === "routes" ? undefined : endpointOf(peer);
    const isBehindNat = relay !== undefined || (endpoint !== undefined && !peer.addresses.includes(endpoint.address));
    return peer.podCidrs.flatMap((podCidr) => {
      const route = planRoute(input, path, podCidr);
      const address = memberAddressOf(ipFamilyOf(podCidr), peer);
      if (route === undefined) return [];
      return isBehindNat && address && isUnambiguous(address) ? { ...route, nodeAddress: address } : route;
    });
  };
  const routes = new Map(paths.map((path) => [path.peer.name, routesOf(path)]));

  const encrypted = paths.filter(({ hops }) => hops[0].encapsulation === "wireguard");
  const wireguard = Array.from(
    Map.groupBy(encrypted, ({ peer, relay }) => relay ?? peer),
    ([next, through]): WireGuardPeer => {
      const found = endpointOf(next);
      const address = inSameSite(self, next) ? commonAddress(self, next, "IPv4") : undefined;
      return {
        key: next.record!.wireguard!.key,
        endpoint: found ?? (address === undefined ? undefined : { address, port: overlayPort }),
        allowedIps: through.flatMap(({ peer }) => routes.get(peer.name)!.flatMap(routeDestinationsOf)),
        keepsAlive: found !== undefined && !inSameSite(self, next),
      };
    },
  );
  return { routes, wireguard };
}

/**
 * Returns routes to guest nodes that run on this host. A host without a network is not a member of the mesh and probes
 * nothing. It can still run a local node pool behind a bridge, and those guests' default route points back to the host.
 */
export const localGuestRoutes = (
  peers: readonly MeshMember[],
  isOnLink: PathPlanInput["isOnLink"],
): readonly PeerRoute[] =>
  peers.flatMap((peer) =>
    peer.podCidrs.flatMap((podCidr) => {
      const address = memberAddressOf(ipFamilyOf(podCidr), peer);
      return address !== undefined && isOnLink(address) ? { podCidr, address, encapsulation: "routes" as const } : [];
    }),
  );

export const routeDestinationsOf = ({ podCidr, nodeAddress }: PeerRoute): readonly string[] =>
  nodeAddress === undefined ? [podCidr] : [podCidr, hostCidr(nodeAddress)];

/**
 * Returns the peer's address in the preferred IP family if both nodes have that family, and otherwise in the other
 * family.
 */
function commonAddress(self: MeshMember, peer: MeshMember, preferred: IpFamily): string | undefined {
  const usable = peer.addresses.filter((address) => memberAddressOf(ipFamilyOf(address), self));
  return usable.find((address) => ipFamilyOf(address) === preferred) ?? usable[0];
}

function planRoute(input: ForwardingInput, { peer, relay, hops }: MeshPath, podCidr: string): PeerRoute | undefined {
  const { self, endpointOf, isOnLink } = input;
  const next = relay ?? peer;
  const family = ipFamilyOf(podCidr);
  const [first, second] = hops;
  const endpoint = first.encapsulation === "routes" ? undefined : endpointOf(next);
  const address = endpoint?.address ?? commonAddress(self, next, family);
  if (address === undefined) return undefined;

  // Until a probe has found a node behind NAT, that node's private address may belong to an unrelated host.
  if (first.encapsulation === "vxlan" && !endpoint && !inSameSite(self, next)) return undefined;
  const outer = ipFamilyOf(address);
  const isRoutable =
    outer === family && (next.addresses.length === 1 || isOnLink(address) || !next.addresses.some(isOnLink));
  const encapsulation = first.encapsulation === "routes" && !isRoutable ? "vxlan" : first.encapsulation;
  const beyondRelay = second
    ? innerMtu(second.encapsulation, ipFamilyOf(peer.addresses.at(-1)!), second.mtu!)
    : Infinity;
  const mtu =
    first.mtu &&
    Math.max(Math.min(innerMtu(encapsulation, outer, first.mtu), beyondRelay), family === "IPv6" ? ipv6MtuMin : 0);
  if (encapsulation === "routes")
    return { podCidr, encapsulation, address, mtu, source: memberAddressOf(family, self) };
  if (encapsulation !== "vxlan") return { podCidr, encapsulation, address, mtu };

  // Within a segment, let the source port vary per flow, so that NICs spread packets across their queues.
  const port = outer === "IPv4" && !inSameSegment(self, next) ? endpoint?.port : undefined;
  const isTranslated = endpoint !== undefined && outer === "IPv4" && !next.addresses.includes(address);
  return {
    podCidr,
    encapsulation,
    address,
    mtu,
    port,
    firstPodCidr: next.podCidrs[0]!,
    // Hosts usually have several IPv6 addresses, and the kernel would prefer a temporary one.
    source: outer === "IPv6" ? memberAddressOf(outer, self) : undefined,
    senders: isTranslated && port !== undefined ? [] : [address, ...next.addresses],
  };
}
