/** HPA scaling behavior: stabilization windows, policies and limits (KEP-853). Pure. */
import { setHpaBehaviorDefaults } from "#api/index.ts";
import type { HorizontalPodAutoscalerSpec, HPAScalingRules } from "#api/types/autoscaling.v2.ts";

/** An autoscaler's recent history. Times are monotonic. */
export interface ScalingHistory {
  /** Replica counts recommended by the metrics. */
  readonly recommendations: readonly TimestampedReplicas[];
  /** Replica deltas that were applied. Negative for a scale-down. */
  readonly changes: readonly TimestampedReplicas[];
}

export interface TimestampedReplicas {
  readonly atMs: number;
  readonly replicas: number;
}

export interface ScalingContext {
  readonly spec: HorizontalPodAutoscalerSpec;
  readonly history: ScalingHistory;
  readonly replicas: number;
  readonly atMs: number;
}

export type ScalingLimitReason = "ScaleUpLimit" | "ScaleDownLimit" | "TooManyReplicas" | "TooFewReplicas";

const scaleDownWindowSeconds = 300;

function rulesOf({ behavior }: HorizontalPodAutoscalerSpec): Record<"up" | "down", HPAScalingRules> {
  const complete = { ...behavior };
  setHpaBehaviorDefaults(complete);
  return { up: complete.scaleUp!, down: { stabilizationWindowSeconds: scaleDownWindowSeconds, ...complete.scaleDown } };
}

const since = (entries: readonly TimestampedReplicas[], atMs: number, seconds = 0): readonly TimestampedReplicas[] =>
  entries.filter((each) => each.atMs > atMs - seconds * 1000);

/** Scales up to the lowest recommendation in the scale-up window, or down to the highest in the scale-down window. */
export function stabilizeRecommendation(
  recommended: number,
  { spec, history, replicas, atMs }: ScalingContext,
): number {
  const { up, down } = rulesOf(spec);
  const within = ({ stabilizationWindowSeconds }: HPAScalingRules): readonly number[] => [
    recommended,
    ...since(history.recommendations, atMs, stabilizationWindowSeconds).map((each) => each.replicas),
  ];
  return Math.min(Math.max(replicas, Math.min(...within(up))), Math.max(...within(down)));
}

/** Clamps `wanted` to the autoscaler's policies and replica range. */
export function applyScalingLimits(
  wanted: number,
  step: ScalingContext,
): { readonly replicas: number; readonly by?: ScalingLimitReason } {
  const { minReplicas = 1, maxReplicas } = step.spec;
  const { up, down } = rulesOf(step.spec);
  const highest = step.replicas + largestChange(up, 1, step);
  const lowest = step.replicas - largestChange(down, -1, step);
  if (wanted > highest && highest < maxReplicas) return { replicas: highest, by: "ScaleUpLimit" };
  if (wanted > maxReplicas) return { replicas: maxReplicas, by: "TooManyReplicas" };
  if (wanted < lowest && lowest > minReplicas) return { replicas: lowest, by: "ScaleDownLimit" };
  if (wanted < minReplicas) return { replicas: minReplicas, by: "TooFewReplicas" };
  return { replicas: wanted };
}

/** Each policy limits the change relative to the replica count at the start of its period. */
function largestChange(
  { selectPolicy, policies = [] }: HPAScalingRules,
  direction: 1 | -1,
  step: ScalingContext,
): number {
  if (selectPolicy === "Disabled") return 0;
  const allowed = policies.map(({ type, value, periodSeconds }) => {
    const made = since(step.history.changes, step.atMs, periodSeconds).reduce((sum, each) => sum + each.replicas, 0);
    const before = step.replicas - made;
    // Allow at least one pod, or a percentage policy could never scale up from zero.
    const change = type === "Pods" ? value : Math.max(1, Math.ceil((before * value) / 100));
    return change - direction * made;
  });
  return Math.max(0, selectPolicy === "Min" ? Math.min(...allowed) : Math.max(...allowed));
}

/** Adds entries to the history, and drops those older than every window or policy period. */
export function recordScalingHistory(
  { spec, history, atMs }: ScalingContext,
  added: { recommended?: number; change?: number },
): ScalingHistory {
  const rules = Object.values(rulesOf(spec));
  const window = Math.max(...rules.map(({ stabilizationWindowSeconds = 0 }) => stabilizationWindowSeconds));
  const period = Math.max(...rules.flatMap(({ policies = [] }) => policies.map((each) => each.periodSeconds)));
  const entryOf = (replicas: number | undefined) => (replicas === undefined ? [] : [{ atMs, replicas }]);
  return {
    // Among equal recommendations, only the latest matters.
    recommendations: [
      ...since(history.recommendations, atMs, window).filter(({ replicas }) => replicas !== added.recommended),
      ...entryOf(added.recommended),
    ],
    changes: [...since(history.changes, atMs, period), ...entryOf(added.change)],
  };
}
