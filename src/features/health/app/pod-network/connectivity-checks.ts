/**
 * The probe's connectivity checks, with a cause and remedy for each failure. `agent status` and `agent check` show
 * them.
 */
import { findCondition, internalAddressOf, isConditionTrue } from "#api/index.ts";
import { componentConditionOf, isRemoteNode, probeComponent } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { type CheckResult, checkResultOf, checkPassed } from "#app/checks/index.ts";
import { type NodeAddressPlan, type DataPaths, hasDns, type NodeConfig } from "#app/config/index.ts";
import { isPeerPathBlocked, type PeerRoutes } from "#app/subprocesses/kubelet/index.ts";
import { probeHost } from "#features/ingress/api/routing/index.ts";
import { type IngressPort, computeProbeToken, readIngressState } from "#features/ingress/app/state-socket.ts";
import { addressAt, cidrsOf, ipFamilyOf, formatCidr, joinHostPort } from "#lib/base/index.ts";
import { encodeQuery, recordTypes, responseCodeOf, responseCodes } from "#node/dns/index.ts";
import { echoAddressOf, overlayPort } from "#node/network/index.ts";
import { findBlockingFirewalls, type NodePodNetwork, type PodProbe } from "#node/network/io.ts";

export interface ConnectivityRound {
  readonly probe: PodProbe;
  readonly network: NodePodNetwork;
  readonly routes: Pick<PeerRoutes, "pathTo">;
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  readonly addresses: NodeAddressPlan;
  readonly peers: readonly Peer[];
  /** Also check HTTPS, egress, and node ports towards the peers. */
  readonly isThorough: boolean;
  /** Earlier outcomes to reuse for checks over a metered link, which do not run in every round. */
  readonly earlier: readonly ConnectivityResult[];
}

export interface Peer {
  readonly name: string;
  readonly address: string;
  readonly isRemote: boolean;
  /** One address per IP family. */
  readonly echoAddresses: readonly string[];
}

interface ProbeFailure extends ComponentProblem {
  /** Set if another component already reports this failure. */
  readonly isExplained?: true;
}

export interface ConnectivityResult {
  /** The name under which `agent check` shows the outcome. */
  readonly check: "pod-network" | "cluster-dns" | "services" | "ingress";
  readonly checkId: string;
  /** Absent if the check passed. */
  readonly failure?: ProbeFailure | undefined;
}

/**
 * Skips nodes that are down, which are reported separately, and nodes without the probe's condition, which cannot be
 * probed yet.
 */
export function toProbePeer(node: Node): readonly Peer[] {
  const { metadata, spec, status } = node;
  const hasProbe = findCondition(status?.conditions, componentConditionOf(probeComponent)) !== undefined;
  const address = internalAddressOf(node);
  if (!hasProbe || !isConditionTrue(status?.conditions, "Ready") || !spec?.podCIDRs || !address) return [];
  const echoAddresses = cidrsOf(spec.podCIDRs.join()).map(echoAddressOf);
  return [{ name: metadata.name, address, isRemote: isRemoteNode(node), echoAddresses }];
}

/**
 * Runs all checks. If pods on this node cannot reach each other, the remaining checks are skipped, because they would
 * fail for the same reason.
 */
export async function runConnectivityChecks(round: ConnectivityRound): Promise<readonly ConnectivityResult[]> {
  const { config, network, peers } = round;
  const outcomeOf = async (
    check: ConnectivityResult["check"],
    checkId: string,
    failure: Promise<ProbeFailure | undefined>,
  ) => ({
    check,
    checkId,
    failure: await failure,
  });
  const overLink = (
    isMetered: boolean,
    check: ConnectivityResult["check"],
    checkId: string,
    attempt: () => Promise<ProbeFailure | undefined>,
  ) =>
    (isMetered ? round.earlier.find((each) => each.checkId === checkId) : undefined) ??
    outcomeOf(check, checkId, attempt());
  const own = await Promise.all(
    network.echoAddresses.map((echo) => outcomeOf("pod-network", echo, tryPod(round, echo))),
  );
  if (own.some(({ failure }) => failure)) return own;
  const ingress = config.disabled.has("ingress") ? undefined : await readIngressState(round.paths.ingressSocket);
  // Firewalls let pods reach only the two Ingress ports, not other Gateway ports.
  const isDue = ({ port }: IngressPort) => port === config.httpPort || (port === config.httpsPort && round.isThorough);
  const others = await Promise.all([
    ...(hasDns(config) ? [outcomeOf("cluster-dns", "DNS", tryDns(round))] : []),
    ...(config.disabled.has("proxy") ? [] : [overLink(config.isRemote, "services", "API", () => tryApiService(round))]),
    ...(ingress?.ports.filter(isDue) ?? []).map((each) =>
      outcomeOf("ingress", `port/${each.port}`, tryIngress(round, each, ingress!.secret)),
    ),
    outcomeOf("pod-network", "host", tryFromHost(round)),
    ...(round.isThorough ? [outcomeOf("pod-network", "egress", tryEgress(round))] : []),
    ...peers.map((peer) =>
      overLink(config.isRemote || peer.isRemote, "pod-network", `node/${peer.name}`, () => tryPeer(round, peer)),
    ),
  ]);
  return [...own, ...others];
}

export function asCheckResults(
  outcomes: readonly ConnectivityResult[],
  { config, packetBytes }: { readonly config: NodeConfig; readonly packetBytes: number },
): readonly CheckResult[] {
  const peerCount = outcomes.filter(({ checkId }) => checkId.startsWith("node/")).length;
  const nodes = peerCount === 1 ? "1 node" : `${peerCount} nodes`;
  const whenOpen: Readonly<Record<ConnectivityResult["check"], string>> = {
    "pod-network":
      peerCount === 0
        ? "pods reach each other"
        : `packets of ${packetBytes} bytes (the MTU) reach the pods of ${nodes}`,
    "cluster-dns": `pods resolve ${nameOfApi(config)} at ${config.dnsAddress}`,
    services: "pods reach the kubernetes Service",
    ingress: "pods reach the HTTP proxy at the node's address",
  };
  return [...Map.groupBy(outcomes, ({ check }) => check)].flatMap(([check, all]) => {
    const outcomes = all.flatMap(({ failure }) => (failure ? [failure] : []));
    return (outcomes.length > 0 ? outcomes : [checkPassed(whenOpen[check])]).map((outcome) =>
      checkResultOf(check, outcome),
    );
  });
}

const code = "PodNetworkBroken";
const listingAdvice = '"nft list ruleset" and "iptables-legacy-save" show the rules';
const firewallAdvice = `Remove the firewall rule on this machine that blocks them; ${listingAdvice}.`;

async function tryPod(round: ConnectivityRound, echoAddress: string): Promise<ProbeFailure | undefined> {
  if (await round.probe.reachesEcho(echoAddress, "small")) return undefined;
  const detail = `Pods on this node cannot reach each other at ${ipFamilyOf(echoAddress)} addresses.`;
  return { code, detail, remedy: explainDetour(round, echoAddress) ?? firewallAdvice };
}

/** Kubelet probes, the HTTP proxy and webhook calls all use this path. */
async function tryFromHost({ probe, network }: ConnectivityRound): Promise<ProbeFailure | undefined> {
  if (await probe.reachesEchoFrom(network.gateways[0]!, network.echoAddresses[0]!)) return undefined;
  return { code, detail: "This machine and its own pods cannot exchange packets.", remedy: firewallAdvice };
}

/** The kernel forwards a packet as it is sent, so a short wait is enough. */
const forwardingMs = 100;

async function tryEgress({ probe, network }: ConnectivityRound): Promise<ProbeFailure | undefined> {
  const blocked = await network.findBlockedEgress(async (address) => {
    await probe.call({ address, port: 443 }, undefined, forwardingMs);
  });
  if (blocked.length === 0) return undefined;
  return {
    code: "PodEgressBlocked",
    detail: `This machine does not forward new ${blocked.join(" or ")} connections from pods.`,
  };
}

/**
 * Detects a full-tunnel VPN, such as Tailscale with an exit node, whose routing table takes precedence over the main
 * one.
 */
function explainDetour({ network, config }: ConnectivityRound, address: string): string | undefined {
  const device = network.detourOf(address);
  if (device === undefined) return undefined;
  const family = ipFamilyOf(address);
  const range = formatCidr(cidrsOf(config.podCidr).find((each) => each.family === family)!);
  const command = `ip ${family === "IPv6" ? "-6 " : ""}rule add to ${range} lookup main priority 100`;
  return `Another program's routing rule sends their packets to ${device}. After each boot of ${config.nodeName}, run: ${command}`;
}

const nameOfApi = ({ clusterDomain }: NodeConfig): string => `kubernetes.default.svc.${clusterDomain}`;

async function tryDns({ probe, config }: ConnectivityRound): Promise<ProbeFailure | undefined> {
  const { dnsAddress: address } = config;
  const name = nameOfApi(config);
  const answer = await probe.ask({ address, port: 53 }, encodeQuery({ id: 1, name, type: recordTypes.A }));
  if (answer === undefined)
    return { code, detail: `Pods get no answer from the cluster DNS at ${address}.`, remedy: firewallAdvice };
  if (responseCodeOf(answer) === responseCodes.NOERROR) return undefined;
  return {
    code,
    detail: `The DNS server at ${address} cannot resolve ${name} for pods.`,
    remedy:
      "Make sure that this node can reach the API server, and remove any rule on this machine that redirects port 53 to another server.",
  };
}

async function tryApiService({ probe, config }: ConnectivityRound): Promise<ProbeFailure | undefined> {
  const address = addressAt(cidrsOf(config.serviceCidr)[0]!, 1);
  if ((await probe.call({ address, port: 443 })) !== undefined) return undefined;
  return {
    code,
    detail: `Pods cannot connect to the kubernetes Service at ${address}.`,
    remedy: `Open port ${config.apiPort}/tcp on each server to the other nodes, and remove any firewall rule here that blocks pods.`,
  };
}

async function tryIngress(
  { probe, network, addresses, config }: ConnectivityRound,
  { port, isSecure }: IngressPort,
  secret: string,
): Promise<ProbeFailure | undefined> {
  // If `--bind` is a loopback address, the proxy is not meant for pods.
  if (addresses.advertise !== addresses.node && config.bind !== undefined) return undefined;
  const address = addresses.advertise;
  const answer = await probe.call({ address, port, isSecure }, `GET / HTTP/1.1\r\nHost: ${probeHost}\r\n\r\n`);
  if (network.proberAddresses.some((prober) => answer?.includes(computeProbeToken({ secret, client: prober }))))
    return undefined;
  if (network.hasHostPort(port)) {
    return {
      code,
      detail: `A pod has the host port ${port}, as a Compose service with that port does, so Ingresses do not work on this node.`,
      remedy:
        "Remove the port from that pod or service, and give it an Ingress or x-kubun.host instead. " +
        `To keep your own proxy, delete the Ingresses, or move kubun's proxy with ${isSecure ? "--https-port" : "--http-port"}.`,
    };
  }
  return {
    code,
    detail: `${answer === undefined ? "Nothing" : "Something other than the HTTP proxy"} answers at ${joinHostPort(address, port)}, so Ingresses do not work on this node.`,
    remedy:
      "Remove whatever uses or blocks this port: a published Docker port, a pod's host port, a load balancer, " +
      `or a firewall rule (${listingAdvice}). Or move the proxy to another port with ${isSecure ? "--https-port" : "--http-port"}.`,
  };
}

async function tryPeer(round: ConnectivityRound, peer: Peer): Promise<ProbeFailure | undefined> {
  const path = round.routes.pathTo(peer.name);
  if (path && isPeerPathBlocked(path)) {
    return {
      code,
      detail: unreachable(peer),
      remedy: '"agent status" shows the cause, which the component "peer-routes" reports.',
      isExplained: true,
    };
  }
  const ofPods = peer.echoAddresses.map((echoAddress) => tryPodsOfPeer(round, peer, echoAddress));
  return (await Promise.all(ofPods)).find((failure) => failure !== undefined);
}

const unreachable = ({ name }: Peer): string => `Pods on this node cannot reach pods on node ${name}.`;

const routeTo = ({ routes }: ConnectivityRound, { name }: Peer, echoAddress: string) =>
  routes.pathTo(name)?.routes.find(({ podCidr }) => ipFamilyOf(podCidr) === ipFamilyOf(echoAddress));

async function tryPodsOfPeer(
  round: ConnectivityRound,
  peer: Peer,
  echoAddress: string,
): Promise<ProbeFailure | undefined> {
  const { probe } = round;
  const route = routeTo(round, peer, echoAddress);
  const isPlain = route?.encapsulation === "routes" && round.routes.pathTo(peer.name)?.relay === undefined;
  const mtu = Math.min(route?.mtu ?? Infinity, probe.packetBytes);
  if (await probe.reachesEcho(echoAddress, "full", mtu))
    return round.isThorough && isPlain ? tryNodePorts(round, peer, echoAddress) : undefined;
  if (await probe.reachesEcho(echoAddress, "small")) {
    // Retry: the path may have just opened, or the kernel may have learned the path MTU from the first packet.
    if (await probe.reachesEcho(echoAddress, "full", mtu)) return undefined;
    return {
      code,
      detail: `Small packets reach the pods on node ${peer.name}, but packets of ${mtu} bytes (the MTU) are lost.`,
      remedy:
        "Set the MTU of both machines' network interfaces to the MTU of the path between them. Pods adjust automatically.",
    };
  }
  return {
    code,
    detail: unreachable(peer),
    remedy: explainDetour(round, echoAddress) ?? (await explainLoss(round, peer, isPlain)),
  };
}

async function explainLoss(
  { routes, config, addresses }: ConnectivityRound,
  { name, address }: Peer,
  isPlain: boolean,
): Promise<string> {
  const path = routes.pathTo(name);
  if (path?.relay)
    return `The server ${path.relay.name} relays their packets. It must be running, and both machines must be able to reach its port ${overlayPort}/udp.`;
  if (isPlain) {
    return (
      `If ${name} has no problem of its own, the network between ${addresses.node} and ${address} drops packets with pod addresses; ` +
      "in a cloud, disable the source address check, or start both nodes with --pod-network vxlan."
    );
  }
  if (path?.hops[0].encapsulation === "wireguard") {
    return (
      `The probes pass on port ${overlayPort}/udp, but WireGuard does not. If ${name} has no problem of its own, a firewall between the machines ` +
      "filters that protocol; allow it there, or start both nodes with --pod-network vxlan, which is not encrypted."
    );
  }
  const ports = [{ protocol: "udp", number: overlayPort }] as const;
  const from = path?.routes[0]?.address ?? address;
  const opening = await findBlockingFirewalls({ family: ipFamilyOf(from), ports, from });
  const command = opening ? ` On ${config.nodeName}, run: ${opening.command}` : "";
  return `Both machines must accept port ${overlayPort}/udp from each other.${command}`;
}

/**
 * Without a tunnel, node port traffic reaches pods on another node with this node's address as its source. kubun allows
 * this traffic in every firewall except firewalld, which can forward traffic from an address only by fully trusting
 * that address.
 */
async function tryNodePorts(
  { probe, addresses }: ConnectivityRound,
  { name }: Peer,
  echoAddress: string,
): Promise<ProbeFailure | undefined> {
  const source = addresses.node;
  if (ipFamilyOf(source) !== ipFamilyOf(echoAddress)) return undefined;
  if (await probe.reachesEchoFrom(source, echoAddress)) return undefined;
  const trust = `firewall-cmd --zone=trusted --add-source=${source}`;
  return {
    code,
    detail: `Node ports and load balancers on this node cannot reach the pods on node ${name}, whose firewall does not forward packets from ${source}.`,
    remedy: `With firewalld on ${name}, run: ${trust} && ${trust} --permanent`,
  };
}
