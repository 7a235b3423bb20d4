/**
 * Decides which tracked UDP flows a change of frontends has made stale.
 *
 * The kernel's connection tracking sends all packets of a UDP flow to the endpoint of the first one, whatever the rules
 * are now. A client that always uses one source port would reach a removed endpoint for ever. TCP connections are not
 * touched: they drain.
 */
import type { Connection } from "#lib/netlink/index.ts";
import { endpointsOfFrontend, type Backend, type Frontend } from "../plan.ts";
import type { FrontendChange } from "../rule-table.ts";

const UDP = 17;

/** Returns undefined when no flow can be stale, which saves reading the kernel's table. */
export function staleUdpFlows(changes: readonly FrontendChange[]): ((flow: Connection) => boolean) | undefined {
  /** `present` maps address and port of a frontend to its present endpoints. A node port has no address. */
  const present = new Map<string, ReadonlySet<string>>();
  for (const { before, after } of changes) {
    const frontend = after ?? before;
    if (frontend?.protocol !== "UDP" || !losesEndpoints(before, after)) continue;
    present.set(`${frontend.address}:${frontend.port}`, new Set(endpointKeys(after)));
  }
  if (present.size === 0) return undefined;
  return ({ protocol, original, reply }) => {
    if (protocol !== UDP) return false;
    const { destination, destinationPort } = original;
    const endpoints = present.get(`${destination}:${destinationPort}`) ?? present.get(`:${destinationPort}`);
    return endpoints !== undefined && !endpoints.has(`${reply.source}:${reply.sourcePort}`);
  };
}

/**
 * The result is also true for a new frontend and for its first endpoint: earlier flows are tracked without translation.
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
