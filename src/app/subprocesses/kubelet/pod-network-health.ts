/** Keeps the host fit for pods, and finds out whether it is. Both components report through their health. */
import { componentConditionOf, isConditionTrue, findCondition, probeComponent } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { addressAt, cidrsOf, familyOf, repeat } from "#lib/base/index.ts";
import { encodeQuery, recordTypes } from "#node/dns/index.ts";
import { countFailures, echoAddressOf, type Failure, lastingFailures, neighboursOf } from "#node/network/index.ts";
import { commandToOpen, type NodePodNetwork, overlayPort, type PodProbe } from "#node/network/io.ts";
import { defineComponent, started } from "../../components/component.ts";
import { hasDns, hasRealPods } from "../../config/features.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { allNodes } from "./network.ts";
import { containerRuntime } from "./runtime.ts";

const hostRepairMs = 2_000;
const roundMs = 4_000;

export const hostRepair = defineComponent({
  name: "firewall",
  runsIn: "kubelet",
  isEnabled: hasRealPods,
  needs: { runtime: containerRuntime },
  onError: "restart",
  start({ world, runtime }) {
    const state = { problems: [] as readonly string[] };
    const repair = async () => void (state.problems = await runtime.network!.repairHost());
    return started(state, repeat(world.clock, hostRepairMs, repair));
  },
  health: ({ problems }) => problems.join("; ") || undefined,
});

export const podNetworkProbe = defineComponent({
  name: probeComponent,
  runsIn: "kubelet",
  isEnabled: hasRealPods,
  needs: { runtime: containerRuntime, nodes: allNodes },
  onError: "restart",
  start({ world, config, runtime, nodes }) {
    const network = runtime.network!;
    const probe = network.createProbe();
    const state = { broken: [] as readonly Failure[] };
    let counts: ReadonlyMap<string, number> = new Map();
    // The first round comes later, so the probe costs a starting node nothing.
    const cancel = repeat(world.clock, roundMs, async () => {
      if (!(await probe.prepare())) return;
      const failures = await tryAllWays({ probe, network, config, nodes: [...nodes!.list()] });
      counts = countFailures(counts, failures);
      state.broken = lastingFailures(counts, failures);
    });
    return started(state, () => {
      cancel();
      probe[Symbol.dispose]();
    });
  },
  health: ({ broken }) => broken.map(({ message }) => message).join("\n") || undefined,
});

interface Round {
  readonly probe: PodProbe;
  readonly network: NodePodNetwork;
  readonly config: NodeConfig;
  readonly nodes: readonly Node[];
}

const firewallAdvice =
  'Remove the rule of this machine\'s firewall that refuses them; "nft list ruleset" shows all rules.';

async function tryAllWays(round: Round): Promise<readonly Failure[]> {
  const { probe, network, config } = round;
  const own = round.nodes.find(({ metadata }) => metadata.name === config.nodeName);
  const ways = [
    unless(probe.reachesEcho(network.echoAddress, "small"), {
      way: "pod",
      message: `Pods of this node cannot reach each other. ${firewallAdvice}`,
    }),
    ...(hasDns(config) ? [tryDns(round)] : []),
    ...(config.disabled.has("proxy") ? [] : [tryApiService(round)]),
    ...neighboursOf(config.nodeName, round.nodes.flatMap(asPeer)).map((peer) => tryPeer(round, peer, own)),
  ];
  return (await Promise.all(ways)).flat();
}

const unless = async (works: Promise<unknown>, failure: Failure): Promise<readonly Failure[]> =>
  (await works) ? [] : [failure];

function tryDns({ probe, config: { dnsAddress, clusterDomain } }: Round): Promise<readonly Failure[]> {
  const question = encodeQuery({ id: 1, name: `kubernetes.default.svc.${clusterDomain}`, type: recordTypes.A });
  const message = `Pods get no answer from the cluster's DNS at ${dnsAddress}. ${firewallAdvice}`;
  return unless(probe.ask(dnsAddress, 53, question), { way: "DNS", message });
}

function tryApiService({ probe, config }: Round): Promise<readonly Failure[]> {
  const address = addressAt(cidrsOf(config.serviceCidr)[0]!, 1);
  const message =
    `Pods cannot connect to the Service of the API at ${address}. ` +
    `Open port ${config.apiPort}/tcp of each server to the other nodes, and remove each rule here that refuses pods.`;
  return unless(probe.connects(address, 443), { way: "API", message });
}

interface Peer {
  readonly name: string;
  readonly address: string;
  readonly echoAddress: string;
}

const addressOf = (node: Node | undefined): string | undefined =>
  node?.status?.addresses?.find(({ type }) => type === "InternalIP")?.address;

/** A node that is down has a problem of its own. One without the condition has no probe, or not yet. */
function asPeer(node: Node): readonly Peer[] {
  const { metadata, spec, status } = node;
  const hasProbe = findCondition(status?.conditions, componentConditionOf(probeComponent)) !== undefined;
  const address = addressOf(node);
  if (!hasProbe || !isConditionTrue(status?.conditions, "Ready") || !spec?.podCIDR || !address) return [];
  return [{ name: metadata.name!, address, echoAddress: echoAddressOf(cidrsOf(spec.podCIDR)[0]!) }];
}

async function tryPeer({ probe, network }: Round, peer: Peer, own: Node | undefined): Promise<readonly Failure[]> {
  const { name: way, address, echoAddress } = peer;
  if (await probe.reachesEcho(echoAddress, "full")) return [];
  if (await probe.reachesEcho(echoAddress, "small")) {
    const message =
      `Small packets reach the pods of the node ${way}, but large ones are lost. ` +
      "Give the network cards of both machines the MTU of the path between them, and restart their agents and pods.";
    return [{ way, message }];
  }
  const lost = `Pods of this node cannot reach those of the node ${way}.`;
  if (!network.isTunnelled(address)) {
    const remedy = `The network between ${addressOf(own)} and ${address} must pass packets with the addresses of pods; in a cloud, turn off the check of source addresses.`;
    return [{ way, message: `${lost} ${remedy}` }];
  }
  const command = commandToOpen({ protocol: "udp", number: overlayPort }, address, familyOf(address));
  const remedy = `Both machines must accept port ${overlayPort}/udp from each other.`;
  return [{ way, message: `${lost} ${remedy}${command === undefined ? "" : ` Here, run: ${command}`}` }];
}
