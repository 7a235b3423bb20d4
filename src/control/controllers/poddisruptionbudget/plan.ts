/** Computes how many pods a PodDisruptionBudget currently allows to be evicted. Pure. */
import { formatTime, parseTime, resolveIntOrPercent, setCondition } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { PodDisruptionBudget, PodDisruptionBudgetStatus } from "#api/types/policy.v1.ts";
import { isPodActive, isPodReady } from "../shared/pods.ts";

/** An evicted pod that has not been deleted within this time counts as healthy again. */
const evictionMs = 2 * 60_000;

const retryMs = 10_000;

export interface PdbInput {
  readonly budget: PodDisruptionBudget;
  readonly pods: readonly Pod[];
  /** Total desired replicas of the pods' controllers. */
  readonly wanted: number;
  readonly nowMs: number;
}

export interface PdbPlan {
  readonly status: PodDisruptionBudgetStatus;
  /** Time until the next `disruptedPods` entry expires, or until a retry. */
  readonly requeueAfterMs?: number;
}

export const needsControllerScale = ({ spec }: PodDisruptionBudget): boolean =>
  spec?.maxUnavailable !== undefined || typeof spec?.minAvailable === "string";

/** Allows no disruption while the desired number of pods is unknown. */
export function planPdbFailSafe({ budget, nowMs }: Pick<PdbInput, "budget" | "nowMs">, message: string): PdbPlan {
  const { status } = budget;
  const condition = {
    type: "DisruptionAllowed",
    status: "False" as const,
    reason: "SyncFailed",
    message,
    observedGeneration: status?.observedGeneration,
    lastTransitionTime: formatTime(nowMs),
  };
  const conditions = setCondition(status?.conditions, condition, formatTime(nowMs));
  return { status: { ...status, disruptionsAllowed: 0, conditions }, requeueAfterMs: retryMs };
}

export function planPdbStatus({ budget, pods, wanted, nowMs }: PdbInput): PdbPlan {
  const { minAvailable, maxUnavailable } = budget.spec ?? {};
  const disruptedPods = Object.fromEntries(
    Object.entries(budget.status?.disruptedPods ?? {}).filter(([name, at]) => {
      const pod = pods.find(({ metadata }) => metadata.name === name);
      return pod && !pod.metadata.deletionTimestamp && parseTime(at)! + evictionMs > nowMs;
    }),
  );
  const isHealthy = (pod: Pod) =>
    isPodActive(pod) && isPodReady(pod) && !Object.hasOwn(disruptedPods, pod.metadata.name);
  const currentHealthy = pods.filter(isHealthy).length;
  // An integer `minAvailable` does not depend on the controllers' replica counts.
  const expectedPods = typeof minAvailable === "number" ? pods.length : wanted;
  const desiredHealthy =
    maxUnavailable === undefined
      ? (resolveIntOrPercent(minAvailable ?? 0, expectedPods, "up") ?? 0)
      : Math.max(0, expectedPods - (resolveIntOrPercent(maxUnavailable, expectedPods, "up") ?? 0));
  const disruptionsAllowed = expectedPods > 0 ? Math.max(0, currentHealthy - desiredHealthy) : 0;
  const condition = {
    type: "DisruptionAllowed",
    status: disruptionsAllowed > 0 ? ("True" as const) : ("False" as const),
    reason: disruptionsAllowed > 0 ? "SufficientPods" : "InsufficientPods",
    message: "",
    observedGeneration: budget.metadata.generation,
    lastTransitionTime: formatTime(nowMs),
  };
  const ends = Object.values(disruptedPods).map((at) => parseTime(at)! + evictionMs - nowMs);
  return {
    status: {
      observedGeneration: budget.metadata.generation,
      ...(ends.length > 0 ? { disruptedPods } : {}),
      disruptionsAllowed,
      currentHealthy,
      desiredHealthy,
      expectedPods,
      conditions: setCondition(budget.status?.conditions, condition, formatTime(nowMs)),
    },
    ...(ends.length > 0 ? { requeueAfterMs: Math.min(...ends) } : {}),
  };
}
