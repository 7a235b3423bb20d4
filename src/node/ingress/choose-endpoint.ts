/** Which endpoint serves a request. Pure, but for the random numbers that it is given. */
import type { Backend } from "#node/proxy/index.ts";

export interface ChoiceOptions {
  /** Requests that an endpoint is working on. */
  readonly load: (endpoint: Backend) => number;
  /** From 0 to 1. */
  readonly random: () => number;
}

/** Of two random endpoints the one with less to do: almost as even as the best of all, and as fast as a random one. */
export function chooseEndpoint(endpoints: readonly Backend[], { load, random }: ChoiceOptions): Backend | undefined {
  const { length } = endpoints;
  if (length < 2) return endpoints[0];
  const first = Math.floor(random() * length);
  const second = (first + 1 + Math.floor(random() * (length - 1))) % length;
  const a = endpoints[first]!;
  const b = endpoints[second]!;
  return load(b) < load(a) ? b : a;
}

/**
 * For Services with `sessionAffinity: ClientIP`. Each pair of client and endpoint has a rank, and the highest wins: when an
 * endpoint comes or goes, only its own clients move. All nodes choose alike.
 */
export function chooseForClient(endpoints: readonly Backend[], client: string): Backend | undefined {
  let best: Backend | undefined;
  let bestRank = -1;
  for (const endpoint of endpoints) {
    const rank = hash(`${client} ${endpoint.address}:${endpoint.port}`);
    if (rank > bestRank) {
      best = endpoint;
      bestRank = rank;
    }
  }
  return best;
}

/** From 0 to 1, always the same for one client. */
export const fractionOf = (client: string): number => hash(client) / 2 ** 32;

/** FNV-1a, with a last mixing step. */
function hash(text: string): number {
  let value = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) value = Math.imul(value ^ text.charCodeAt(at), 0x01000193);
  value = Math.imul(value ^ (value >>> 15), 0x2c1b3c6d);
  return (value ^ (value >>> 12)) >>> 0;
}
