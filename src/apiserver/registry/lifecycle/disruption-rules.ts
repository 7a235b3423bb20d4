/** Decides whether a PodDisruptionBudget allows the eviction of a pod. Pure. */
import {
  ApiError,
  findCondition,
  forbidden,
  formatTime,
  isConditionTrue,
  setCondition,
  tooManyRequests,
} from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { PodDisruptionBudget } from "#api/types/policy.v1.ts";

/** Maximum number of evictions that a budget records before its controller has observed them. */
const disruptedPodsMax = 2_000;
const retrySoonSeconds = 10;

/** Budgets do not protect pods that serve no traffic. */
export function canIgnorePdb({ metadata, status }: Pod): boolean {
  return metadata.deletionTimestamp !== undefined || ["Succeeded", "Failed", "Pending"].includes(status?.phase ?? "");
}

/** Reports whether the pod may be evicted without being counted, because it is not ready and the policy allows that. */
export function isUnhealthyPodExempt({ spec, status }: PodDisruptionBudget, pod: Pod): boolean {
  if (isConditionTrue(pod.status?.conditions, "Ready")) return false;
  if (spec?.unhealthyPodEvictionPolicy === "AlwaysAllow") return true;
  const { currentHealthy = 0, desiredHealthy = 0 } = status ?? {};
  return desiredHealthy > 0 && currentHealthy >= desiredHealthy;
}

/** Returns the budget with one eviction charged. Throws TooManyRequests if none is left. */
export function decrementDisruptionBudget(budget: PodDisruptionBudget, pod: Pod, nowMs: number): PodDisruptionBudget {
  const { name = "", generation = 0 } = budget.metadata;
  const { observedGeneration = 0, disruptionsAllowed = 0, disruptedPods = {}, ...status } = budget.status ?? {};
  const refuse = (message: string, retryAfterSeconds: number) =>
    tooManyRequests("Cannot evict pod as it would violate the pod's disruption budget.", retryAfterSeconds, [
      { reason: "DisruptionBudget", message },
    ]);
  if (observedGeneration < generation) {
    throw refuse(`The disruption budget ${name} is still being processed by the server.`, retrySoonSeconds);
  }
  if (Object.keys(disruptedPods).length > disruptedPodsMax) {
    const resource = { group: "policy", resource: "poddisruptionbudgets" };
    const message = "DisruptedPods map too big - too many evictions not confirmed by PDB controller";
    const denial = forbidden(resource, name, message).status;
    throw new ApiError({
      ...denial,
      details: { ...denial.details, causes: [{ reason: "DisruptionBudget", message }] },
    });
  }
  if (disruptionsAllowed <= 0) {
    const failure = findCondition(status.conditions, "DisruptionAllowed");
    if (failure?.reason === "SyncFailed") {
      throw refuse(
        `The disruption budget ${name} does not allow evicting pods currently because it failed sync: ${failure.message}`,
        0,
      );
    }
    const { desiredHealthy = 0, currentHealthy = 0 } = status;
    const message = `The disruption budget ${name} needs ${desiredHealthy} healthy pods and has ${currentHealthy} currently`;
    throw refuse(message, 0);
  }
  const now = formatTime(nowMs);
  const allowed = disruptionsAllowed - 1;
  const isSpent = { type: "DisruptionAllowed", status: "False", reason: "InsufficientPods", message: "" } as const;
  const condition = { ...isSpent, observedGeneration: generation, lastTransitionTime: now };
  return {
    ...budget,
    status: {
      ...status,
      ...(allowed === 0 ? { conditions: setCondition(status.conditions, condition, now) } : {}),
      observedGeneration,
      disruptionsAllowed: allowed,
      disruptedPods: { ...disruptedPods, [pod.metadata.name]: now },
    },
  };
}
