/** State shared by all machines of a cluster, and their view of each other. */
import type { ApiServer, OutboundTransport } from "#apiserver/index.ts";
import type { SeededRandom, SimNetwork, Timeline } from "#lab/sim/index.ts";
import type { KubeletApi } from "#node/kubelet/index.ts";
import type { Member } from "#store/member/index.ts";
import type { Credentials } from "../platform.ts";
import type { ClusterNode, ClusterOptions, Handler, LogRecord } from "../types.ts";

/** The defaults of `agent up`. Node addresses are in the range reserved for benchmarks (RFC 2544). */
export const simulatedNetworkSettings = {
  nodeCidr: "198.18.0.0/16",
  podCidr: "10.42.0.0/16",
  serviceCidr: "10.43.0.0/16",
  dnsAddress: "10.43.0.10",
  clusterDomain: "cluster.local",
  apiPort: 6443,
  kubeletPort: 10250,
  ingress: { ports: [80, 443], userOfPort: (port: number) => ({ 80: "HTTP", 443: "HTTPS" })[port] },
  nodePorts: { first: 30_000, last: 32_767 },
};

export interface SimulationContext extends Pick<ClusterOptions, "images" | "defaultImage" | "onMessage"> {
  readonly timeline: Timeline;
  readonly startMs: number;
  readonly random: SeededRandom;
  readonly credentials: Credentials;
  readonly raftNetwork: SimNetwork;
  readonly machines: readonly Peer[];
  readonly outside: OutboundTransport | undefined;
  readonly onLog: (record: LogRecord) => void;
  /** Warns the user that something in the cluster has no effect in the simulation. */
  readonly warn: (message: string) => void;
}

/** A machine as seen by the network. */
export interface Peer extends ClusterNode {
  /** Starts at 1. For a server, this is also its Raft member ID. */
  readonly id: number;
  /** `api`, `member` and `kubelet` are undefined until they serve requests. */
  readonly api: ApiServer | undefined;
  readonly member: Member | undefined;
  readonly kubelet: KubeletApi | undefined;
  /** Reports whether this machine has cut its end of the link to `other`. */
  hasCutLinkTo(other: Peer): boolean;
  /** Returns the listener at the address and port, if the address belongs to this machine or one of its pods. */
  listenerAt(address: string, port: number): Handler | undefined;
}

/** `from` is undefined for the library's user, who can reach every running machine that is not cut off. */
export const canReachPeer = (from: Peer | undefined, to: Peer): boolean =>
  to.isUp && (from === undefined ? !to.isPartitioned : from.isUp && arePeersConnected(from, to));

export const arePeersConnected = (one: Peer, other: Peer): boolean =>
  one === other || !(one.hasCutLinkTo(other) || other.hasCutLinkTo(one));

/** Never settles. Code that awaits it hangs forever, as if its process had died. */
export const pendingForever = (): Promise<never> => new Promise(() => undefined);
