/**
 * Decides the path between two nodes (decision 0127). Every rule is symmetric and reads only published data, so both
 * ends and their relay agree. Pure.
 *
 * A hop counts as open as long as either end reports it as open. A node whose agent is down cannot reconfigure itself,
 * so that node's last report keeps the other end from switching to a different path on its own.
 */
import { getKey } from "#lib/base/index.ts";
import type { Encapsulation } from "../types.ts";
import { type Member, shareSite } from "./member.ts";

/** A direct connection between two nodes. */
export interface Hop {
  readonly encapsulation: Encapsulation;
  /** MTU of the underlying network, before tunnel overhead. Undefined if the hop is `blocked`. */
  readonly mtu: number | undefined;
  /** `lost` means that probes from both ends fail. `unknown` means that there is no evidence that the hop works. */
  readonly state: "open" | "lost" | "unknown";
}

export interface Path {
  readonly peer: Member;
  readonly relay?: Member;
  /** With a relay there are two hops, and the first leads to the relay. */
  readonly hops: readonly [Hop, ...Hop[]];
}

export interface PlanFacts {
  readonly self: Member;
  readonly peers: readonly Member[];
  /** This node was started with `--pod-network wireguard`. Applies even before its record is published. */
  readonly mustEncrypt: boolean;
  /** Returns whether the address is reachable without a router. */
  readonly isOnLink: (address: string) => boolean;
}

/**
 * Two nodes have no path until both have published a record. The only exception is a `blocked` path, which prevents
 * cleartext traffic.
 */
export function planPaths({ self, peers, mustEncrypt }: PlanFacts): readonly Path[] {
  const servers = peers.filter(({ isServer, record }) => isServer && record).sort(byName);
  return peers.flatMap((peer): readonly Path[] => {
    const path = self.record && peer.record && planPath(self, peer, servers);
    const needsEncryption = mustEncrypt || asksFor("wireguard", self, peer);
    if (needsEncryption && !(path && isEncrypted(path))) return [{ peer, hops: [blocked] }];
    return path ? [path] : [];
  });
}

function planPath(self: Member, peer: Member, servers: readonly Member[]): Path {
  const hop = planHop(self, peer);
  const needsRelay = hop.state !== "open" && hop.encapsulation !== "blocked";
  return (needsRelay ? planRelay(self, peer, servers) : undefined) ?? { peer, hops: [hop] };
}

const blocked: Hop = { encapsulation: "blocked", mtu: undefined, state: "unknown" };

export const isEncrypted = ({ hops }: Path): boolean =>
  hops.every(({ encapsulation }) => encapsulation === "wireguard");

export const byName = (a: Member, b: Member): number => (a.name < b.name ? -1 : 1);

export const asksFor = (mode: Encapsulation, ...ends: readonly Member[]): boolean =>
  ends.some(({ record }) => record?.mode === mode);

/** If the two nodes' flags differ, the safer encapsulation wins: WireGuard, then VXLAN, then plain routes. */
export const allowsRoutes = (a: Member, b: Member): boolean => !asksFor("wireguard", a, b) && !asksFor("vxlan", a, b);

export const shareSegment = (a: Member, b: Member): boolean =>
  a.record?.segment === b.record?.segment && shareSite(a, b) && a.addresses[0] !== b.addresses[0];

type Kind = "routes" | "tunnels";

export const measurementOf = (kind: Kind, from: Member, to: Member): number | undefined =>
  from.record && (getKey(from.record[kind], to.name) as number | undefined);

const bothMeasurements = (kind: Kind, a: Member, b: Member) => [measurementOf(kind, a, b), measurementOf(kind, b, a)];

function planHop(a: Member, b: Member): Hop {
  if (usesRoutes(a, b)) return { encapsulation: "routes", mtu: mtuOf("routes", a, b), state: "open" };
  return { encapsulation: chooseTunnel(a, b), mtu: mtuOf("tunnels", a, b), state: stateOfTunnel(a, b) };
}

function usesRoutes(a: Member, b: Member): boolean {
  if (!allowsRoutes(a, b)) return false;
  if (asksFor("routes", a) && asksFor("routes", b)) return true;
  const measured = bothMeasurements("routes", a, b);
  if (measured.some(Boolean)) return true;
  if (!shareSegment(a, b)) return false;
  if (asksFor("routes", a, b)) return true;
  // In a large cluster, most pairs do not probe each other. It is enough that each end has tested the segment with its
  // neighbors.
  return measured.includes(undefined) && hasProvenSegment(a) && hasProvenSegment(b);
}

const hasProvenSegment = ({ record }: Member): boolean => Object.values(record!.routes).some(Boolean);

function chooseTunnel(a: Member, b: Member): Encapsulation {
  const abilities = [a, b].map(({ record }) => record!.wireguard);
  if (asksFor("wireguard", a, b)) return abilities.includes(undefined) ? "blocked" : "wireguard";
  return !asksFor("vxlan", a, b) && abilities.every((each) => each?.inKernel) ? "wireguard" : "vxlan";
}

function stateOfTunnel(a: Member, b: Member): Hop["state"] {
  const measured = bothMeasurements("tunnels", a, b);
  if (measured.some(Boolean)) return "open";
  if (!measured.includes(undefined)) return "lost";
  return a.isServer || b.isServer || shareSite(a, b) ? "open" : "unknown";
}

/** An unmeasured pair uses the largest MTU that both ends have reached with some other node. */
function mtuOf(kind: Kind, a: Member, b: Member): number {
  const measured = bothMeasurements(kind, a, b).filter((mtu): mtu is number => Boolean(mtu));
  const best = ({ record }: Member) => Object.values(record![kind]).reduce((x, y) => Math.max(x, y), 0) || Infinity;
  return Math.min(a.record!.mtu, b.record!.mtu, ...(measured.length > 0 ? measured : [best(a), best(b)]));
}

function planRelay(self: Member, peer: Member, servers: readonly Member[]): Path | undefined {
  const usable = servers
    .filter((relay) => relay !== peer)
    .map((relay) => ({ peer, relay, hops: [planHop(self, relay), planHop(relay, peer)] as const }))
    .filter(({ hops }) => hops.every(({ encapsulation, state }) => encapsulation !== "blocked" && state === "open"))
    .filter((path) => !asksFor("wireguard", self, peer) || isEncrypted(path));
  // A dead relay cannot retract its measurements, so only the measurements of the path's two ends count here.
  const answering = usable.filter(({ relay }) => hears(self, relay) && hears(peer, relay));
  const choices = answering.length > 0 ? answering : usable;
  return choices.find(({ hops }) => hops.every(({ encapsulation }) => encapsulation !== "vxlan")) ?? choices[0];
}

function hears(node: Member, relay: Member): boolean {
  const measured = measurementOf(usesRoutes(node, relay) ? "routes" : "tunnels", node, relay);
  return measured === undefined ? shareSite(node, relay) : measured > 0;
}
