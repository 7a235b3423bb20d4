/** Decides how many pods a ReplicaSet creates and which it deletes, and computes its status. Pure. */
import { type Draft, findCondition, formatTime, removeCondition, setCondition } from "#api/index.ts";
import type { ReplicaSet, ReplicaSetCondition, ReplicaSetStatus } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { isPodActive } from "../shared/pods.ts";
import type { PodFailure } from "../shared/pod-control.ts";
import type { PodCounts } from "./counts.ts";
import { rankForDeletion } from "./ranking.ts";

/** The reason and message for the ReplicaFailure condition. */
type ReplicaFailure = Pick<PodFailure, "reason" | "message">;

/** Maximum pods created or deleted per reconcile. */
export const burstReplicas = 500;

export interface ReplicaSetInput {
  readonly replicaSet: Draft<ReplicaSet>;
  readonly counts: PodCounts;
  /** Number of pods to replace before they are evicted. See `cordoned-pods.ts`. */
  readonly leaving?: number;
  /** Needed only if there are surplus pods, and may be empty otherwise. */
  readonly owned: readonly Pod[];
  /** Returns the pods of all ReplicaSets of the same Deployment, this one included. */
  readonly related: () => readonly Pod[];
  readonly nowMs: number;
}

export interface ReplicaSetPlan {
  readonly create: number;
  readonly remove: readonly Pod[];
  /** True if this plan reaches the desired replica count. */
  readonly isLast: boolean;
}

export function planReplicas(input: ReplicaSetInput): ReplicaSetPlan {
  const { replicaSet, counts, owned, related, nowMs, leaving = 0 } = input;
  if (replicaSet.metadata.deletionTimestamp) return { create: 0, remove: [], isLast: true };
  const wanted = replicaSet.spec?.replicas ?? 1;
  const missing = wanted + Math.min(wanted, leaving) - counts.active;
  const isLast = Math.abs(missing) <= burstReplicas;
  if (missing >= 0) return { create: Math.min(missing, burstReplicas), remove: [], isLast };
  const surplus = Math.min(-missing, burstReplicas);
  return { create: 0, remove: rankForDeletion(owned.filter(isPodActive), related(), nowMs).slice(0, surplus), isLast };
}

export function planReplicaSetStatus(
  { replicaSet, counts, nowMs }: Pick<ReplicaSetInput, "replicaSet" | "counts" | "nowMs">,
  failure: ReplicaFailure | undefined,
): ReplicaSetStatus {
  const conditions = planConditions(replicaSet.status?.conditions, failure, nowMs);
  return {
    replicas: counts.active,
    fullyLabeledReplicas: counts.fullyLabeled,
    readyReplicas: counts.ready,
    availableReplicas: counts.available,
    terminatingReplicas: counts.terminating,
    observedGeneration: replicaSet.metadata.generation,
    ...(conditions.length > 0 ? { conditions } : {}),
  };
}

function planConditions(
  conditions: readonly ReplicaSetCondition[] | undefined,
  failure: ReplicaFailure | undefined,
  nowMs: number,
): ReplicaSetCondition[] {
  if (!failure) return removeCondition(conditions, "ReplicaFailure");
  const known = findCondition(conditions, "ReplicaFailure");
  // Compare only the reason. The message contains the pod's random name, so it would cause a write on every attempt.
  if (known?.status === "True" && known.reason === failure.reason) return [...(conditions ?? [])];
  const { reason, message } = failure;
  return setCondition(conditions, { type: "ReplicaFailure", status: "True", reason, message }, formatTime(nowMs));
}
