/** Load balancing algorithms that pick the endpoint for a request. */
import { fnv1aOfCodeUnits } from "#lib/base/index.ts";
import type { Backend } from "#node/proxy/index.ts";

export interface LeastRequestOptions {
  /** Returns an endpoint's number of active requests. */
  readonly load: (endpoint: Backend) => number;
  /** Returns a number from 0 to 1. */
  readonly random: () => number;
}

/** Returns the less loaded of two random endpoints, as Envoy's least-request balancer does. */
export function chooseEndpoint(
  endpoints: readonly Backend[],
  { load, random }: LeastRequestOptions,
): Backend | undefined {
  const { length } = endpoints;
  if (length < 2) return endpoints[0];
  const first = Math.floor(random() * length);
  const second = (first + 1 + Math.floor(random() * (length - 1))) % length;
  const a = endpoints[first]!;
  const b = endpoints[second]!;
  return load(b) < load(a) ? b : a;
}

/**
 * Rendezvous hashing, for `sessionAffinity: ClientIP` and routes with a hash key. The endpoint with the highest hash
 * for the client wins. Adding or removing an endpoint therefore moves only that endpoint's clients, and all nodes make
 * the same choice.
 */
export function chooseEndpointByHash(endpoints: readonly Backend[], client: string): Backend | undefined {
  let best: Backend | undefined;
  let bestRank = -1;
  for (const endpoint of endpoints) {
    const rank = mixedFnv1a(`${client} ${endpoint.address}:${endpoint.port}`);
    if (rank > bestRank) {
      best = endpoint;
      bestRank = rank;
    }
  }
  return best;
}

/** Maps a client to a stable number from 0 to 1. */
export const hashToFraction = (client: string): number => mixedFnv1a(client) / 2 ** 32;

/** FNV-1a with a final mixing step. */
export function mixedFnv1a(text: string): number {
  let value = fnv1aOfCodeUnits(text);
  value = Math.imul(value ^ (value >>> 15), 0x2c1b3c6d);
  return (value ^ (value >>> 12)) >>> 0;
}
