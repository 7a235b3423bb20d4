/**
 * Decides which UDP conntrack entries a frontend change has made stale.
 *
 * Conntrack sends all packets of a UDP flow to the first packet's endpoint, regardless of the current rules. A client
 * with a fixed source port would therefore reach a removed endpoint forever. TCP connections are left to drain.
 */
import type { ConntrackEntry } from "#lib/netlink/index.ts";
import { endpointsOfFrontend, type Backend, type Frontend } from "../plan.ts";
import type { FrontendChange } from "../rule-table.ts";

const UDP = 17;
/** ICMP, UDP and ICMPv6. */
const connectionless = [1, UDP, 58];

/** Returns a predicate for stale flows, or undefined if none can be stale, which saves reading the conntrack table. */
export function staleUdpFlows(changes: readonly FrontendChange[]): ((flow: ConntrackEntry) => boolean) | undefined {
  /** The current endpoints of each frontend, by `address:port`. A node port has an empty address. */
  const present = new Map<string, ReadonlySet<string>>();
  for (const { before, after } of changes) {
    const frontend = after ?? before;
    if ((frontend?.protocol !== "UDP" && frontend?.protocol !== "ALL") || !losesEndpoints(before, after)) continue;
    present.set(`${frontend.address}:${frontend.port}`, new Set(endpointKeys(after)));
  }
  if (present.size === 0) return undefined;
  return ({ protocol, original, reply }) => {
    const { destination, destinationPort } = original;
    const ofAllPorts = present.get(`${destination}:0`);
    if (ofAllPorts !== undefined) return connectionless.includes(protocol) && !ofAllPorts.has(`${reply.source}:0`);
    if (protocol !== UDP) return false;
    const endpoints = present.get(`${destination}:${destinationPort}`) ?? present.get(`:${destinationPort}`);
    return endpoints !== undefined && !endpoints.has(`${reply.source}:${reply.sourcePort}`);
  };
}

/**
 * Also true for a new frontend, and for a frontend that gains its first endpoint, because earlier flows were tracked
 * without NAT.
 */
function losesEndpoints(before: Frontend | undefined, after: Frontend | undefined): boolean {
  const old = endpointKeys(before);
  if (old.length === 0) return true;
  const next = new Set(endpointKeys(after));
  return old.some((endpoint) => !next.has(endpoint));
}

/** A key has the form `address:port`. */
export function endpointKeys(frontend: Frontend | undefined): string[] {
  const endpoints: readonly Backend[] = frontend === undefined ? [] : endpointsOfFrontend(frontend);
  return endpoints.map(({ address, port }) => `${address}:${port}`);
}
