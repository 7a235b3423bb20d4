/** What becomes of a pod that asks for a node. */
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import type { PluginName } from "../configuration/profile.ts";
import type { Preemption } from "../preemption/preemption.ts";

export type Decision = { readonly type: "bind"; readonly nodeName: string } | RefusedPod;

export interface RefusedPod {
  /** A `gated` pod was held back before any node was looked at. */
  readonly type: "unschedulable" | "gated";
  readonly message: string;
  /** `refusedBy` holds the plugins that refused the pod or nodes. Their events are worth another try. */
  readonly refusedBy: ReadonlySet<PluginName>;
  /** `preemption` holds the pods that can be removed to make room. */
  readonly preemption?: Preemption;
  /** `idleClaim` is an unused claim of the pod whose devices are out of reach, and which should get others. */
  readonly idleClaim?: ResourceClaim;
}

export interface ScoredNode {
  readonly nodeName: string;
  readonly score: number;
}
