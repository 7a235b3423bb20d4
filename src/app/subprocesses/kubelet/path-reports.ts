/** User-facing reports about the paths to other nodes: a summary, and a cause and remedy for each broken path. */
import type { PodPath } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import { ipFamilyOf } from "#lib/base/index.ts";
import { inSameSegment, inSameSite, type MeshMember, mustEncryptHop, overlayPort } from "#node/network/index.ts";
import { type AppliedPath, findBlockingFirewalls } from "#node/network/io.ts";

/** The summary has only the first few names and no counts, so that it rarely changes when a node joins. */
const namesMax = 3;
const entriesMax = 8;
const problemsMax = 3;

export function summarizePeerPaths(self: MeshMember, paths: readonly AppliedPath[]): readonly PodPath[] {
  const kindOf = ({ peer, relay, hops, routes }: AppliedPath) => {
    const ends = relay ? [self, relay, peer] : [self, peer];
    const unencrypted = hops.some(
      ({ encapsulation }, index) => encapsulation === "vxlan" && !inSameSegment(ends[index]!, ends[index + 1]!),
    );
    return { encapsulation: hops[0].encapsulation, relay: relay?.name, mtu: routes[0]?.mtu, unencrypted };
  };
  return Array.from(Map.groupBy(paths, (path) => JSON.stringify(kindOf(path))).values(), (alike) => ({
    ...kindOf(alike[0]),
    nodes: alike.slice(0, namesMax).map(({ peer }) => peer.name),
    truncated: alike.length > namesMax,
  }))
    .sort((a, b) => Number(b.unencrypted) - Number(a.unencrypted))
    .slice(0, entriesMax);
}

export const isPeerPathBlocked = ({ hops: [{ encapsulation, state }] }: AppliedPath): boolean =>
  encapsulation === "blocked" || state === "lost";

/** Skips peers that are down, which are reported separately. */
export function explainBlockedPaths(
  self: MeshMember,
  paths: readonly AppliedPath[],
): Promise<readonly ComponentProblem[]> {
  const closed = paths.filter((path) => isPeerPathBlocked(path) && path.peer.isReady);
  // Report paths to servers first. Servers relay traffic between workers, so a path between two workers may be broken
  // only because the path to a server is.
  const first = closed.sort((a, b) => Number(b.peer.isServer) - Number(a.peer.isServer)).slice(0, problemsMax);
  return Promise.all(first.map((path) => explainClosedPath(self, path)));
}

/** Reports the paths from before an upgrade that could not be encrypted. */
export function explainExposedPaths(self: MeshMember, paths: readonly AppliedPath[]): readonly ComponentProblem[] {
  // A relay reports its own hops.
  const exposed = paths
    .filter(({ hops: [{ encapsulation }] }) => encapsulation === "vxlan" || encapsulation === "routes")
    .map(({ peer, relay = peer }) => relay)
    .filter((next) => mustEncryptHop(self, next));
  return [...new Set(exposed)].slice(0, problemsMax).map((peer) => ({
    code: "PodTrafficUnencrypted",
    detail: `The traffic to node ${peer.name} is not encrypted.`,
    remedy: encryptionRemedyOf(self, peer, false),
  }));
}

function encryptionRemedyOf(self: MeshMember, peer: MeshMember, isForced: boolean): string {
  const { name, record } = self.record?.wireguard ? peer : self;
  if (record === undefined) return `${name} has published no key. Make sure that it can reach the API server.`;
  if (record.wireguard) return `Upgrade ${name}.`;
  const alternative = isForced
    ? ""
    : " If the network between the two is trusted, start one of them with --pod-network vxlan.";
  return `${name} has no WireGuard. Use a kernel with that module, or install the wireguard-go package there.${alternative}`;
}

async function explainClosedPath(self: MeshMember, { peer, hops }: AppliedPath): Promise<ComponentProblem> {
  const fault = `Pods on this node cannot reach pods on node ${peer.name}`;
  if (hops[0].encapsulation === "blocked") {
    const isForced = [self, peer].some(({ record }) => record?.mode === "wireguard") || !self.record || !peer.record;
    const reason = isForced
      ? "--pod-network wireguard forbids unencrypted traffic"
      : "it would go unencrypted to a public address";
    return {
      code: "PodNetworkBroken",
      detail: `${fault}: ${reason}.`,
      remedy: encryptionRemedyOf(self, peer, isForced),
    };
  }
  const ports = [{ protocol: "udp", number: overlayPort }] as const;
  const address = peer.addresses[0]!;
  // A worker behind NAT initiates every flow, and its firewall lets the replies in.
  const onlyCalls = !self.isServer && self.publicAddresses.length > 0 && !inSameSite(self, peer);
  const opening =
    !onlyCalls &&
    (await findBlockingFirewalls({
      family: ipFamilyOf(address),
      ports,
      ...(inSameSite(self, peer) && { from: address }),
    }));
  return {
    code: "PodNetworkBroken",
    detail: `${fault}: no UDP passes between the two machines, and no server can relay it.`,
    remedy:
      `Allow outgoing UDP to port ${overlayPort} at both sites, and forward port ${overlayPort}/udp to a server through its router and firewall.` +
      (opening ? ` On ${self.name}, run: ${opening.command}` : ""),
  };
}
