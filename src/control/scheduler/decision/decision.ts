/** The result of one scheduling attempt. */
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import type { PluginName } from "../configuration/profile.ts";
import type { Preemption } from "../preemption/preemption.ts";

export type SchedulingDecision = { readonly type: "bind"; readonly nodeName: string } | UnschedulablePod;

export interface UnschedulablePod {
  /** A `gated` pod was held back before any node was considered. */
  readonly type: "unschedulable" | "gated";
  readonly message: string;
  /**
   * The plugins that rejected the pod or its nodes. The pod is retried after a cluster event that one of these plugins
   * lists in its `events`.
   */
  readonly refusedBy: ReadonlySet<PluginName>;
  /** The pods to evict so that this pod fits. */
  readonly preemption?: Preemption;
  /** An unused claim of the pod whose devices are unreachable, and which should be reallocated. */
  readonly idleClaim?: ResourceClaim;
}

export interface ScoredNode {
  readonly nodeName: string;
  readonly score: number;
}
