/** What DynamicResources does for a pod that fits on no node: it finds a claim that should get other devices. Pure. */
import { hasResourceClaims, nodeTestFromSelector } from "#api/index.ts";
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import type { Snapshot } from "../plugins/plugin.ts";
import type { PluginName } from "../configuration/profile.ts";
import type { PodInfo } from "../state/pod-template.ts";
import { claimsOf } from "./claims.ts";

export interface IdleClaim {
  /** The notes go into the pod's message, in upstream's words. */
  readonly notes: readonly string[];
  /** Its devices cannot be reached from all nodes, and no other pod uses it. */
  readonly idleClaim?: ResourceClaim;
}

export function findIdleClaim(
  { pod }: PodInfo,
  refusedBy: ReadonlySet<PluginName>,
  { cluster, devices, profile }: Snapshot,
): IdleClaim {
  if (!profile.filters.has("DynamicResources")) return { notes: [] };
  if (!hasResourceClaims(pod)) return { notes: ["no new claims to deallocate"] };
  const claims = refusedBy.has("DynamicResources") ? claimsOf(pod, devices) : [];
  const idleClaim = claims.find(({ status }) => {
    const selector = status?.allocation?.nodeSelector;
    if (!selector || status.reservedFor?.some(({ uid }) => uid !== pod.metadata.uid)) return false;
    const isReachable = nodeTestFromSelector(selector);
    return cluster.nodes.some(({ node }) => !isReachable(node!));
  });
  if (!idleClaim) return { notes: ["still not schedulable"] };
  return { notes: ["deallocation of ResourceClaim completed"], idleClaim };
}
