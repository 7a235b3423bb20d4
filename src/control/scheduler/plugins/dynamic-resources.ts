import { hasResourceClaims } from "#api/index.ts";
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import { createNodeAllocator, resourceClaimsOf, resourceClaimBlockReason } from "../devices/claims.ts";
import { isSelectorFailure } from "../devices/selectors.ts";
import { normalizeScores, type Plugin } from "./plugin.ts";

/** Maximum alternatives per request. The first scores this many points, and each later one scores a point less. */
const alternativesMax = 8;

/**
 * Requires that the node can access the devices of allocated claims and has devices for the remaining claims
 * (KEP-4381).
 */
export const dynamicResources: Plugin = {
  name: "DynamicResources",
  events: ["nodeAdded", "nodeLabels", "nodeAllocatable", "devices"],
  weight: 2,
  engine: { filter: "devices", score: "computed" },
  refuseAll: ({ pod }, { devices }) => (hasResourceClaims(pod) ? resourceClaimBlockReason(pod, devices) : undefined),
  filter: ({ pod }, { devices }) => {
    if (!hasResourceClaims(pod)) return undefined;
    const allocations = createNodeAllocator(resourceClaimsOf(pod, devices), devices);
    return ({ node }) => {
      const found = allocations(node!);
      if (typeof found !== "string") return undefined;
      return { reasons: [found], isResolvable: false, isError: isSelectorFailure(found) };
    };
  },
  // Prefer nodes that satisfy a request's earlier alternatives.
  score: ({ pod }, { devices }) => {
    if (!hasResourceClaims(pod)) return undefined;
    const claims = resourceClaimsOf(pod, devices);
    const points = claims.map(pointsOf);
    if (points.every(({ size }) => size === 0)) return undefined;
    const allocations = createNodeAllocator(claims, devices);
    return {
      of: ({ node }) => {
        const found = allocations(node!);
        if (typeof found === "string") return 0;
        const chosen = found.map(({ devices: given }) => new Set((given?.results ?? []).map(({ request }) => request)));
        return chosen.flatMap((names, at) => [...names].map((name) => points[at]!.get(name) ?? 0)).reduce(sum, 0);
      },
      normalize: normalizeScores,
    };
  },
};

const sum = (total: number, each: number): number => total + each;

/** The result is keyed by `request/alternative`. */
function pointsOf({ spec }: ResourceClaim): ReadonlyMap<string, number> {
  const requests = spec?.devices?.requests ?? [];
  return new Map(
    requests.flatMap(({ name, firstAvailable = [] }) =>
      firstAvailable.map((each, at) => [`${name}/${each.name}`, alternativesMax - at] as const),
    ),
  );
}
