/** Checks that this node can connect to the other nodes. */
import { kubeletEndpointOf } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { type CheckOutcome, outcomesOrPassed, tryConnect } from "#app/checks/index.ts";
import type { DialRoute } from "#cluster/reverse-tunnel/index.ts";
import { joinHostPort, raceTimeout } from "#lib/base/index.ts";
import { lookupAddresses, systemClock } from "#lib/base/io.ts";

export interface Endpoint {
  /** The node name. */
  readonly name: string;
  readonly address: string;
  readonly port: number;
  readonly purpose: string;
  /** The route to use instead, for a node at another site. */
  readonly via?: DialRoute | undefined;
}

const answerWithinMs = 2_500;

export function kubeletEndpointsOf(node: Node): readonly Endpoint[] {
  const kubelet = kubeletEndpointOf(node);
  return kubelet ? [{ name: kubelet.nodeName, address: kubelet.address, port: kubelet.port, purpose: "kubelet" }] : [];
}

export async function checkEndpoints(endpoints: readonly Endpoint[]): Promise<readonly CheckOutcome[]> {
  if (endpoints.length === 0) return [];
  const outcomes = endpoints.map(
    async ({ name: node, address, port, purpose, via }): Promise<readonly CheckOutcome[]> => {
      const answer = await tryConnect(via ?? { address, port }, answerWithinMs);
      const what = `the ${purpose} of ${node} at ${joinHostPort(address, port)}`;
      if (answer === "accepted") return [];
      if (answer === "refused")
        return [
          {
            code: "PeerUnreachable",
            detail: `${what} refuses connections`,
            remedy: `Start the agent on ${node}, or open TCP port ${port} in its firewall.`,
          },
        ];
      if (via === undefined && !(await resolves(address))) {
        const remedy = `Use the IP address of ${node}, or add its name to DNS or /etc/hosts.`;
        return [{ code: "PeerUnreachable", detail: `the name ${address} does not resolve`, remedy }];
      }
      return [
        {
          code: "PeerUnreachable",
          detail: `${what} does not answer`,
          remedy: `Check that ${node} is powered on, and allow TCP port ${port} in the firewalls between the nodes. On ${node}, "agent check --join" with this node's address prints the firewall command.`,
        },
      ];
    },
  );
  const ports = [...new Set(endpoints.map(({ port }) => port))].join(", ");
  return outcomesOrPassed(
    (await Promise.all(outcomes)).flat(),
    `reaches ${nodeCount(new Set(endpoints.map(({ name }) => name)).size)} at ${ports}`,
  );
}

/** An IP address resolves to itself. */
const resolves = (host: string): Promise<boolean> =>
  raceTimeout(systemClock, answerWithinMs, {
    result: lookupAddresses(host).then(
      () => true,
      () => false,
    ),
    late: false,
  });

const nodeCount = (count: number): string => (count === 1 ? "1 node" : `${count} nodes`);
