/**
 * Decides which nodes probe each other, and at which addresses. The choice is symmetric, because either end may be
 * behind NAT. Pure.
 */
import { isPrivateIp, cidrOf, ipFamilyOf, formatIp, getKey, type IpFamily } from "#lib/base/index.ts";
import { overlayPort, routeProbePort } from "../overlay-port.ts";
import { type Endpoint, inSameSite, type MeshMember } from "./member.ts";
import { allowsCleartext, allowsDirectRoutes, type MeshPath, mustEncryptHop, type PathPlanInput } from "./plan.ts";

/** What a probe travels over: the tunnel port, or a plain route of one IP family. */
export type ProbeTransport = "tunnel" | IpFamily;

export interface ProbeTarget {
  readonly peer: MeshMember;
  readonly carrier: ProbeTransport;
  /** If several endpoints reply, the last one is used. */
  readonly candidates: readonly Endpoint[];
  /** For a route probe, the next hop: the peer's own address. */
  readonly gateway?: string;
  /** One of the ends has a metered link. */
  readonly isMetered: boolean;
}

/** How many nodes a node probes on each side of itself in a ring of all nodes. */
const reach = { usual: 8, metered: 2 } as const;

/** Nodes of the same site and segment are adjacent in the ring. */
export function neighborsInRing(self: MeshMember, peers: readonly MeshMember[]): ReadonlySet<MeshMember> {
  const sortKeyOf = ({ sites, addresses, name }: MeshMember) => `${sites[0] ?? ""} ${addresses[0]} ${name}`;
  const ring = [self, ...peers]
    .map((member) => ({ member, sortKey: sortKeyOf(member) }))
    .sort((a, b) => (a.sortKey < b.sortKey ? -1 : 1))
    .map(({ member }) => member);
  const own = ring.indexOf(self);
  return new Set(
    ring.filter((peer, index) => {
      const distance = Math.min(Math.abs(index - own), ring.length - Math.abs(index - own));
      return distance > 0 && distance <= (self.isRemote || peer.isRemote ? reach.metered : reach.usual);
    }),
  );
}

/** A node probes its neighbors in the ring, and the servers of other sites. */
export function planProbeTargets(
  { self, isOnLink }: PathPlanInput,
  paths: readonly MeshPath[],
  neighbors: ReadonlySet<MeshMember>,
): readonly ProbeTarget[] {
  return paths.flatMap(({ peer, relay, hops: [{ encapsulation }] }): ProbeTarget[] => {
    const joinsSites = (self.isServer || peer.isServer) && !inSameSite(self, peer);
    if (!peer.record || !(joinsSites || neighbors.has(peer))) return [];
    const isMetered = self.isRemote || peer.isRemote;
    const routes = peer.podCidrs.flatMap((podCidr) => {
      const carrier = ipFamilyOf(podCidr);
      const own = memberAddressOf(carrier, self);
      const gateway = memberAddressOf(carrier, peer);
      if (!allowsDirectRoutes(self, peer) || !own || !gateway || own === gateway || !isOnLink(gateway)) return [];
      const candidates = [{ address: formatIp(cidrOf(podCidr)), port: routeProbePort }];
      return [{ peer, carrier, candidates, gateway, isMetered }];
    });
    if (encapsulation === "routes" && relay === undefined) return routes;
    // An unencrypted tunnel between private addresses must not fall back to a public one.
    const staysPrivate = encapsulation === "vxlan" && !allowsCleartext(self, peer) && !mustEncryptHop(self, peer);
    const candidates = candidatesOf(self, peer).filter(({ address }) => !staysPrivate || isPrivateIp(address));
    return [...routes, { peer, carrier: "tunnel", candidates, isMetered }];
  });
}

export const memberAddressOf = (family: IpFamily, { addresses }: MeshMember): string | undefined =>
  addresses.find((address) => ipFamilyOf(address) === family);

function candidatesOf(self: MeshMember, peer: MeshMember): readonly Endpoint[] {
  const ofApi = getKey(self.serverAddresses, peer.name) as string | undefined;
  const bestFirst = new Set([...peer.addresses, ...(ofApi ? [ofApi] : []), ...peer.publicAddresses]);
  return [...bestFirst]
    .filter((address) => !self.addresses.includes(address))
    .map((address) => ({ address, port: overlayPort }))
    .reverse();
}
