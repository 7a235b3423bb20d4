/** Checks of the way from this node to the others. */
import type { Node } from "#api/types/core.v1.ts";
import { addressAt, cidrOf, familyOf, joinHostPort } from "#lib/base/index.ts";
import { RouteSocket } from "#lib/netlink/index.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { type Check, failed, ok, orElse, type Verdict } from "./finding.ts";
import { lookUp } from "./machine.ts";
import { answerWithinMs, isPacketDelivered } from "./probes.ts";
import { tryConnect } from "./try-connect.ts";

export interface Endpoint {
  readonly node: string;
  readonly address: string;
  readonly port: number;
  readonly purpose: string;
}

export interface Neighbourhood {
  readonly config: NodeConfig;
  /** This node must be able to reach these ports of the servers. */
  readonly servers: readonly Endpoint[];
  /** `nodes` lists the other nodes, if this node has a pod network. */
  readonly nodes: readonly Node[];
}

export const peerChecks: Readonly<Record<string, Check<Neighbourhood>>> = {
  peers: ({ servers, nodes }) => checkEndpoints([...servers, ...nodes.flatMap(kubeletOf)]),
  "pod-network": checkPodNetwork,
  "cluster-dns": checkClusterNames,
};

function kubeletOf(node: Node): readonly Endpoint[] {
  const address = node.status?.addresses?.find(({ type }) => type === "InternalIP")?.address;
  const port = node.status?.daemonEndpoints?.kubeletEndpoint?.Port;
  return address && port ? [{ node: node.metadata.name ?? "", address, port, purpose: "kubelet" }] : [];
}

export async function checkEndpoints(endpoints: readonly Endpoint[]): Promise<readonly Verdict[]> {
  if (endpoints.length === 0) return [];
  const verdicts = endpoints.map(async ({ node, address, port, purpose }) => {
    const answer = await tryConnect({ address, port }, answerWithinMs);
    const what = `the ${purpose} of ${node} at ${joinHostPort(address, port)}`;
    if (answer === "accepted") return [];
    if (answer === "refused")
      return [
        failed(`${what} refuses connections`, `Start the agent on ${node}, or open TCP port ${port} in its firewall.`),
      ];
    return [
      failed(
        `${what} does not answer`,
        `Check that ${node} is on, and let TCP port ${port} pass the firewalls between the nodes.`,
      ),
    ];
  });
  const ports = [...new Set(endpoints.map(({ port }) => port))].join(", ");
  return orElse(
    (await Promise.all(verdicts)).flat(),
    `reaches ${nodeCount(new Set(endpoints.map(({ node }) => node)).size)} at ${ports}`,
  );
}

const nodeCount = (count: number): string => (count === 1 ? "1 node" : `${count} nodes`);

/** Sends a small and a full packet to the address that each node has in its range of pods. They take the way of pods' packets. */
async function checkPodNetwork({ nodes }: Neighbourhood): Promise<readonly Verdict[]> {
  const ways = waysTo(nodes);
  if (ways.length === 0) return [];
  const verdicts = ways.map(async ({ name, range, link }) => {
    if (link === undefined)
      return [failed(`no route leads to the pods of ${name} (${range})`, "Read the log of this node's agent.")];
    const gateway = addressAt(cidrOf(range), 1);
    // A device can allow more than an IP packet holds.
    if (await isPacketDelivered(gateway, Math.min(link.mtu, 65_000))) return [];
    if (await isPacketDelivered(gateway, 100)) {
      const remedy =
        "Give the network devices of all nodes the MTU of the network between them, and restart the agents.";
      return [
        failed(`small packets reach the pods of ${name}, but those of ${link.mtu} bytes (the MTU) are lost`, remedy),
      ];
    }
    const remedy = link.name.endsWith("-vxlan")
      ? `Let UDP port 8472 (VXLAN) pass between the nodes, and let the firewall of ${name} accept the addresses of pods.`
      : `Let the network and the firewall of ${name} accept the addresses of pods; clouds call this "source check".`;
    return [failed(`no packet reaches the pods of ${name} at ${gateway}`, remedy)];
  });
  const mtu = Math.min(...ways.map(({ link }) => link?.mtu ?? Infinity));
  const count = nodeCount(new Set(ways.map(({ name }) => name)).size);
  return orElse((await Promise.all(verdicts)).flat(), `packets of ${mtu} bytes (the MTU) reach the pods of ${count}`);
}

function waysTo(nodes: readonly Node[]) {
  const ranges = nodes.flatMap(({ metadata: { name }, spec }) =>
    (spec?.podCIDRs ?? []).map((range) => ({ name, range })),
  );
  if (ranges.length === 0) return [];
  using socket = new RouteSocket();
  const links = socket.links();
  const routes = [...new Set(ranges.map(({ range }) => cidrOf(range).family))].flatMap((family) =>
    socket.routes(family),
  );
  return ranges.map(({ name, range }) => {
    const route = routes.find(({ destination }) => destination === range);
    return { name, range, link: links.find(({ index }) => index === route?.interfaceIndex) };
  });
}

async function checkClusterNames({ config }: Neighbourhood): Promise<Verdict | Verdict[]> {
  const { disabled, dnsAddress, clusterDomain } = config;
  if (disabled.has("dns") || config.runtime === "simulated") return [];
  const name = `kubernetes.default.svc.${clusterDomain}`;
  const answer = await lookUp(name, dnsAddress, familyOf(dnsAddress) === "IPv4" ? "A" : "AAAA");
  if (typeof answer !== "string") return ok(`${dnsAddress} finds ${name}`);
  return failed(
    `${dnsAddress} does not find ${name} (${answer})`,
    "Read the log of this node's agent, and let port 53 pass its firewall.",
  );
}
