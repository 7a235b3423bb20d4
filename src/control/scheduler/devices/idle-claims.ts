/** DynamicResources' PostFilter step: for a pod that fits on no node, finds a claim to deallocate. Pure. */
import { hasResourceClaims, nodePredicateFromSelector } from "#api/index.ts";
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import type { Snapshot } from "../plugins/plugin.ts";
import type { PluginName } from "../configuration/profile.ts";
import type { PodInfo } from "../state/pod-template.ts";
import { resourceClaimsOf } from "./claims.ts";

export interface IdleClaim {
  /** Appended to the pod's message, in upstream's wording. */
  readonly notes: readonly string[];
  /** A claim that no other pod uses, and whose devices are not accessible from all nodes. */
  readonly idleClaim?: ResourceClaim;
}

export function findIdleResourceClaim(
  { pod }: PodInfo,
  refusedBy: ReadonlySet<PluginName>,
  { cluster, devices, profile }: Snapshot,
): IdleClaim {
  if (!profile.filters.has("DynamicResources")) return { notes: [] };
  if (!hasResourceClaims(pod)) return { notes: ["no new claims to deallocate"] };
  const claims = refusedBy.has("DynamicResources") ? resourceClaimsOf(pod, devices) : [];
  const idleClaim = claims.find(({ status }) => {
    const selector = status?.allocation?.nodeSelector;
    if (!selector || status.reservedFor?.some(({ uid }) => uid !== pod.metadata.uid)) return false;
    const isReachable = nodePredicateFromSelector(selector);
    return cluster.nodes.some(({ node }) => !isReachable(node!));
  });
  if (!idleClaim) return { notes: ["still not schedulable"] };
  return { notes: ["deallocation of ResourceClaim completed"], idleClaim };
}
