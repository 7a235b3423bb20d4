/**
 * Decides the path between two nodes (docs/internals/networking.md#choosing-an-encapsulation). Every rule is symmetric
 * and reads only published data, so both ends and their relay agree. Pure.
 *
 * A hop counts as open as long as either end reports it as open. A node whose agent is down cannot reconfigure itself,
 * so that node's last report keeps the other end from switching to a different path on its own.
 */
import { isPrivateIp, getKey } from "#lib/base/index.ts";
import type { Encapsulation } from "../types.ts";
import { inSameSite, type MeshMember } from "./member.ts";

/** A direct connection between two nodes. */
export interface Hop {
  readonly encapsulation: Encapsulation;
  /** MTU of the underlying network, before tunnel overhead. Undefined if the hop is `blocked`. */
  readonly mtu: number | undefined;
  /** `lost` means that probes from both ends fail. `unknown` means that there is no evidence that the hop works. */
  readonly state: "open" | "lost" | "unknown";
}

export interface MeshPath {
  readonly peer: MeshMember;
  readonly relay?: MeshMember;
  /** With a relay there are two hops, and the first leads to the relay. */
  readonly hops: readonly [Hop, ...Hop[]];
}

export interface PathPlanInput {
  readonly self: MeshMember;
  readonly peers: readonly MeshMember[];
  /** This node was started with `--pod-network wireguard`. Applies even before its record is published. */
  readonly mustEncrypt: boolean;
  /** Returns whether the address is reachable without a router. */
  readonly isOnLink: (address: string) => boolean;
}

/**
 * Two nodes have no path until both have published a record. The only exception is a `blocked` path, which prevents
 * cleartext traffic.
 */
export function planPaths({ self, peers, mustEncrypt }: PathPlanInput): readonly MeshPath[] {
  const servers = peers.filter(({ isServer, record }) => isServer && record).sort(byName);
  return peers.flatMap((peer): readonly MeshPath[] => {
    const path = self.record && peer.record && planPath(self, peer, servers);
    const needsEncryption = mustEncrypt || requestsEncapsulation("wireguard", self, peer);
    if (needsEncryption && !(path && isEncrypted(path))) return [{ peer, hops: [blocked] }];
    return path ? [path] : [];
  });
}

function planPath(self: MeshMember, peer: MeshMember, servers: readonly MeshMember[]): MeshPath {
  const hop = planHop(self, peer);
  const needsRelay = hop.state !== "open" || hop.encapsulation === "blocked";
  return (needsRelay ? planRelay(self, peer, servers) : undefined) ?? { peer, hops: [hop] };
}

const blocked: Hop = { encapsulation: "blocked", mtu: undefined, state: "unknown" };

export const isEncrypted = ({ hops }: MeshPath): boolean =>
  hops.every(({ encapsulation }) => encapsulation === "wireguard");

export const byName = (a: MeshMember, b: MeshMember): number => (a.name < b.name ? -1 : 1);

export const requestsEncapsulation = (mode: Encapsulation, ...ends: readonly MeshMember[]): boolean =>
  ends.some(({ record }) => record?.mode === mode);

/** If the two nodes' flags differ, the safer encapsulation wins: WireGuard, then VXLAN, then plain routes. */
export const allowsDirectRoutes = (a: MeshMember, b: MeshMember): boolean =>
  !requestsEncapsulation("wireguard", a, b) && !requestsEncapsulation("vxlan", a, b);

export const inSameSegment = (a: MeshMember, b: MeshMember): boolean =>
  a.record?.segment === b.record?.segment && inSameSite(a, b) && a.addresses[0] !== b.addresses[0];

type Kind = "routes" | "tunnels";

export const measuredMtuOf = (kind: Kind, from: MeshMember, to: MeshMember): number | undefined =>
  from.record && (getKey(from.record[kind], to.name) as number | undefined);

const bothMeasurements = (kind: Kind, a: MeshMember, b: MeshMember) => [
  measuredMtuOf(kind, a, b),
  measuredMtuOf(kind, b, a),
];

function planHop(a: MeshMember, b: MeshMember): Hop {
  const usual = usesRoutes(a, b) ? "routes" : chooseTunnel(a, b);
  const encapsulation = usual !== "wireguard" && mustEncryptHop(a, b) ? chooseForPublicHop(a, b, usual) : usual;
  if (encapsulation === "routes") return { encapsulation, mtu: mtuOf("routes", a, b), state: "open" };
  return { encapsulation, mtu: mtuOf("tunnels", a, b), state: stateOfTunnel(a, b) };
}

/** Reports whether either end would send to a public address, and neither has asked for unencrypted traffic. */
export function mustEncryptHop(a: MeshMember, b: MeshMember): boolean {
  const addressOf = (from: MeshMember, to: MeshMember): string =>
    (inSameSite(from, to) ? undefined : (getKey(from.serverAddresses, to.name) ?? to.publicAddresses[0])) ??
    to.addresses[0]!;
  return !allowsCleartext(a, b) && ![addressOf(a, b), addressOf(b, a)].every(isPrivateIp);
}

export const allowsCleartext = (a: MeshMember, b: MeshMember): boolean =>
  requestsEncapsulation("vxlan", a, b) || requestsEncapsulation("routes", a, b);

/** Two nodes from before the upgrade keep their path if they cannot encrypt it, which `path-reports.ts` reports. */
function chooseForPublicHop(a: MeshMember, b: MeshMember, usual: Encapsulation): Encapsulation {
  const records = [a.record!, b.record!];
  if (records.every(({ wireguard, publicPaths }) => wireguard && publicPaths)) return "wireguard";
  return records.some(({ publicPaths }) => publicPaths === "encrypted") ? "blocked" : usual;
}

function usesRoutes(a: MeshMember, b: MeshMember): boolean {
  if (!allowsDirectRoutes(a, b)) return false;
  if (requestsEncapsulation("routes", a) && requestsEncapsulation("routes", b)) return true;
  const measured = bothMeasurements("routes", a, b);
  if (measured.some(Boolean)) return true;
  if (!inSameSegment(a, b)) return false;
  if (requestsEncapsulation("routes", a, b)) return true;
  // In a large cluster, most pairs do not probe each other. It is enough that each end has tested the segment with its
  // neighbors.
  return measured.includes(undefined) && hasProvenSegment(a) && hasProvenSegment(b);
}

const hasProvenSegment = ({ record }: MeshMember): boolean => Object.values(record!.routes).some(Boolean);

function chooseTunnel(a: MeshMember, b: MeshMember): Encapsulation {
  const abilities = [a, b].map(({ record }) => record!.wireguard);
  if (requestsEncapsulation("wireguard", a, b)) return abilities.includes(undefined) ? "blocked" : "wireguard";
  return !requestsEncapsulation("vxlan", a, b) && abilities.every((each) => each?.inKernel) ? "wireguard" : "vxlan";
}

function stateOfTunnel(a: MeshMember, b: MeshMember): Hop["state"] {
  const measured = bothMeasurements("tunnels", a, b);
  if (measured.some(Boolean)) return "open";
  if (!measured.includes(undefined)) return "lost";
  return a.isServer || b.isServer || inSameSite(a, b) ? "open" : "unknown";
}

/** An unmeasured pair uses the largest MTU that both ends have reached with some other node. */
function mtuOf(kind: Kind, a: MeshMember, b: MeshMember): number {
  const measured = bothMeasurements(kind, a, b).filter((mtu): mtu is number => Boolean(mtu));
  const best = ({ record }: MeshMember) => Object.values(record![kind]).reduce((x, y) => Math.max(x, y), 0) || Infinity;
  return Math.min(a.record!.mtu, b.record!.mtu, ...(measured.length > 0 ? measured : [best(a), best(b)]));
}

function planRelay(self: MeshMember, peer: MeshMember, servers: readonly MeshMember[]): MeshPath | undefined {
  const usable = servers
    .filter((relay) => relay !== peer)
    .map((relay) => ({ peer, relay, hops: [planHop(self, relay), planHop(relay, peer)] as const }))
    .filter(({ hops }) => hops.every(({ encapsulation, state }) => encapsulation !== "blocked" && state === "open"))
    .filter((path) => !requestsEncapsulation("wireguard", self, peer) || isEncrypted(path));
  // A dead relay cannot retract its measurements, so only the measurements of the path's two ends count here.
  const answering = usable.filter(({ relay }) => hears(self, relay) && hears(peer, relay));
  const choices = answering.length > 0 ? answering : usable;
  return choices.find(({ hops }) => hops.every(({ encapsulation }) => encapsulation !== "vxlan")) ?? choices[0];
}

function hears(node: MeshMember, relay: MeshMember): boolean {
  const measured = measuredMtuOf(usesRoutes(node, relay) ? "routes" : "tunnels", node, relay);
  return measured === undefined ? inSameSite(node, relay) : measured > 0;
}
