/** How fast an autoscaler follows its metrics: stabilization windows, policies and limits (KEP-853). Pure. */
import { defaultBehavior } from "#api/index.ts";
import type { HorizontalPodAutoscalerSpec, HPAScalingRules } from "#api/types/autoscaling.v2.ts";

/** `History` holds what an autoscaler remembers. Times are monotonic. */
export interface History {
  /** `recommendations` holds what the metrics have asked for. */
  readonly recommendations: readonly Entry[];
  /** `changes` holds the changes that were made. They are negative for a scale-down. */
  readonly changes: readonly Entry[];
}

export interface Entry {
  readonly atMs: number;
  readonly replicas: number;
}

export interface Step {
  readonly spec: HorizontalPodAutoscalerSpec;
  readonly history: History;
  readonly replicas: number;
  readonly atMs: number;
}

export type Limit = "ScaleUpLimit" | "ScaleDownLimit" | "TooManyReplicas" | "TooFewReplicas";

const scaleDownWindowSeconds = 300;

function rulesOf({ behavior }: HorizontalPodAutoscalerSpec): Record<"up" | "down", HPAScalingRules> {
  const complete = { ...behavior };
  defaultBehavior(complete);
  return { up: complete.scaleUp!, down: { stabilizationWindowSeconds: scaleDownWindowSeconds, ...complete.scaleDown } };
}

const since = (entries: readonly Entry[], atMs: number, seconds = 0): readonly Entry[] =>
  entries.filter((each) => each.atMs > atMs - seconds * 1000);

/** Replicas rise to the lowest recommendation of one window, and fall to the highest of the other. */
export function stabilize(recommended: number, { spec, history, replicas, atMs }: Step): number {
  const { up, down } = rulesOf(spec);
  const within = ({ stabilizationWindowSeconds }: HPAScalingRules): readonly number[] => [
    recommended,
    ...since(history.recommendations, atMs, stabilizationWindowSeconds).map((each) => each.replicas),
  ];
  return Math.min(Math.max(replicas, Math.min(...within(up))), Math.max(...within(down)));
}

/** Returns the nearest number to `wanted` that the policies and the range of the autoscaler allow. */
export function limit(wanted: number, step: Step): { readonly replicas: number; readonly by?: Limit } {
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

/** Each policy allows a change from the number of replicas at the beginning of its period. */
function largestChange({ selectPolicy, policies = [] }: HPAScalingRules, direction: 1 | -1, step: Step): number {
  if (selectPolicy === "Disabled") return 0;
  const allowed = policies.map(({ type, value, periodSeconds }) => {
    const made = since(step.history.changes, step.atMs, periodSeconds).reduce((sum, each) => sum + each.replicas, 0);
    const before = step.replicas - made;
    // A percentage of no pods would never start one.
    const change = type === "Pods" ? value : Math.max(1, Math.ceil((before * value) / 100));
    return change - direction * made;
  });
  return Math.max(0, selectPolicy === "Min" ? Math.min(...allowed) : Math.max(...allowed));
}

/** Adds entries, and drops those that no window and no policy looks at. */
export function remember({ spec, history, atMs }: Step, added: { recommended?: number; change?: number }): History {
  const rules = Object.values(rulesOf(spec));
  const window = Math.max(...rules.map(({ stabilizationWindowSeconds = 0 }) => stabilizationWindowSeconds));
  const period = Math.max(...rules.flatMap(({ policies = [] }) => policies.map((each) => each.periodSeconds)));
  const entryOf = (replicas: number | undefined) => (replicas === undefined ? [] : [{ atMs, replicas }]);
  return {
    // If recommendations are equal, only the last one matters.
    recommendations: [
      ...since(history.recommendations, atMs, window).filter(({ replicas }) => replicas !== added.recommended),
      ...entryOf(added.recommended),
    ],
    changes: [...since(history.changes, atMs, period), ...entryOf(added.change)],
  };
}
