/** Computes the desired replica count and the HPA status from metric readings. Pure. */
import { formatTime, isConditionTrue, setCondition } from "#api/index.ts";
import type {
  HorizontalPodAutoscaler,
  HorizontalPodAutoscalerStatus,
  MetricSpec,
  MetricStatus,
} from "#api/types/autoscaling.v2.ts";
import type { Pod } from "#api/types/core.v1.ts";
import {
  applyScalingLimits,
  type ScalingLimitReason,
  stabilizeRecommendation,
  type ScalingContext,
} from "./behavior.ts";
import {
  type MetricFailure,
  milliValueOf,
  type ReplicaProposal,
  proposeReplicas,
  type MetricReading,
} from "./proposal.ts";

export interface AutoscalerInput extends Pick<ScalingContext, "history" | "atMs"> {
  readonly autoscaler: HorizontalPodAutoscaler;
  /** `replicas` and `presentReplicas` are `spec.replicas` and `status.replicas` of the target's scale. */
  readonly replicas: number;
  readonly presentReplicas: number;
  readonly pods: readonly Pod[];
  /** One reading per metric, in spec order. */
  readonly readings: readonly MetricReading[];
  readonly nowMs: number;
}

export interface AutoscalerPlan {
  /** Unset if the metrics are insufficient for a decision. */
  readonly replicas?: number;
  /** The reason for rescaling, used in the Event. */
  readonly reason?: string;
  /** The replica count that the metrics recommend, before stabilization and limits. */
  readonly recommended?: number;
  readonly metrics?: readonly MetricStatus[];
  readonly conditions: readonly HpaCondition[];
  readonly warnings?: readonly { readonly reason: string; readonly message: string }[];
}

/** A condition without its timestamp: type, status, reason, message. */
export type HpaCondition = readonly [string, boolean, string, string];

const defaultTolerance = "0.1";

/** Returns the plan for a target that is paused or outside the replica range, or undefined if metrics are needed. */
export function planWithoutMetrics({ spec, status }: HorizontalPodAutoscaler, replicas: number) {
  const { minReplicas = 1, maxReplicas } = spec;
  const plan = (to: number, reason: string): AutoscalerPlan => ({ replicas: to, reason, conditions: [] });
  // A user who sets the replicas to zero pauses the autoscaler (KEP-2021).
  if (replicas === 0 && !isConditionTrue(status?.conditions, "ScaledToZero")) {
    const message = "scaling is disabled since the replica count of the target is zero";
    return { replicas, conditions: [["ScalingActive", false, "ScalingDisabled", message]] } as AutoscalerPlan;
  }
  if (replicas > maxReplicas) return plan(maxReplicas, "Current number of replicas above Spec.MaxReplicas");
  if (replicas < minReplicas) return plan(minReplicas, "Current number of replicas below Spec.MinReplicas");
  return undefined;
}

/**
 * Uses the highest replica count that any metric recommends. While any metric is failing, the remaining metrics can
 * cause a scale-up but not a scale-down.
 */
export function planAutoscaler(input: AutoscalerInput): AutoscalerPlan {
  const { autoscaler, replicas, presentReplicas, pods, readings, nowMs } = input;
  const { metrics: specs = [], behavior } = autoscaler.spec;
  const toleranceOf = (text = defaultTolerance): number => milliValueOf(text) / 1000;
  const tolerance = {
    down: toleranceOf(behavior?.scaleDown?.tolerance),
    up: toleranceOf(behavior?.scaleUp?.tolerance),
  };
  const workload = { wantedReplicas: replicas, presentReplicas, pods, tolerance, nowMs };
  const results = specs.map((spec, at) => ({ spec, result: proposeReplicas(spec, readings[at]!, workload) }));
  const metrics = results.map(({ spec, result }) => metricStatus(spec, result));
  // Pod metrics are not expected at zero replicas.
  const expected = results.filter(({ spec }) => replicas > 0 || spec.object || spec.external);
  const warnings = expected.flatMap(({ spec, result }) => (result.type === "failure" ? [warningOf(spec, result)] : []));
  const [highest] = results
    .flatMap(({ spec, result }) => (result.type === "proposal" ? [{ spec, recommended: result.replicas }] : []))
    .sort((a, b) => b.recommended - a.recommended);

  const [first] = warnings;
  if (first && (highest === undefined || highest.recommended < replicas)) {
    const message = `the HPA was unable to compute the replica count: ${first.message}`;
    return { metrics, warnings, conditions: [["ScalingActive", false, first.reason, message]] };
  }
  const { spec, recommended } = highest!;
  const step = { ...input, spec: autoscaler.spec };
  const stable = stabilizeRecommendation(recommended, step);
  const limited = applyScalingLimits(stable, step);
  const found = `the HPA was able to successfully calculate a replica count from ${nameOf(spec)}`;
  return {
    replicas: limited.replicas,
    recommended,
    metrics,
    warnings,
    reason: limited.replicas > replicas ? `${nameOf(spec)} above target` : "All metrics below target",
    conditions: [
      ["AbleToScale", true, ...stabilization(recommended, stable)],
      ["ScalingActive", true, "ValidMetricFound", found],
      limited.by
        ? ["ScalingLimited", true, limited.by, `the desired replica count is ${limitTexts[limited.by]}`]
        : ["ScalingLimited", false, "DesiredWithinRange", "the desired count is within the acceptable range"],
    ],
  };
}

function stabilization(recommended: number, stable: number): readonly [string, string] {
  if (stable === recommended) return ["ReadyForNewScale", "recommended size matches current size"];
  const [reason, than, taken] =
    stable > recommended ? ["ScaleDownStabilized", "higher", "highest"] : ["ScaleUpStabilized", "lower", "lowest"];
  return [reason, `recent recommendations were ${than} than current one, applying the ${taken} recent recommendation`];
}

const limitTexts: Readonly<Record<ScalingLimitReason, string>> = {
  ScaleUpLimit: "increasing faster than the maximum scale rate",
  ScaleDownLimit: "decreasing faster than the maximum scale rate",
  TooManyReplicas: "more than the maximum replica count",
  TooFewReplicas: "less than the minimum replica count",
};

function nameOf({ resource, containerResource, pods, object, external }: MetricSpec): string {
  const source = resource ?? containerResource;
  if (source) {
    const name = `${source.name} ${resource ? "resource" : "container resource"}`;
    return source.target.averageValue === undefined ? `${name} utilization (percentage of request)` : name;
  }
  if (object) return `${object.describedObject.kind} metric ${object.metric.name}`;
  return pods ? `pods metric ${pods.metric.name}` : `external metric ${external?.metric.name}`;
}

const warningOf = (spec: MetricSpec, { message }: MetricFailure) => ({
  reason: `FailedGet${spec.type}Metric`,
  message: `failed to get ${nameOf(spec)}: ${message}`,
});

/**
 * A metric's status is its spec with the current value in place of the target. A failed metric gets an empty entry so
 * that indexes still match.
 */
function metricStatus({ type, ...sources }: MetricSpec, result: ReplicaProposal | MetricFailure): MetricStatus {
  if (result.type === "failure") return { type: "" };
  const [field, { target: _, ...source }] = Object.entries(sources).find(([, each]) => each)!;
  return { type, [field]: { ...source, current: result.current } };
}

export const succeededGetScaleCondition: HpaCondition = [
  "AbleToScale",
  true,
  "SucceededGetScale",
  "the HPA controller was able to get the target's current scale",
];

export const succeededRescaleCondition = (replicas: number): HpaCondition => [
  "AbleToScale",
  true,
  "SucceededRescale",
  `the HPA controller was able to update the target scale to ${replicas}`,
];

export const scaledToZeroCondition = (isZero: boolean): HpaCondition =>
  isZero
    ? ["ScaledToZero", true, "ScaledToZero", "the HPA controller scaled the workload to zero"]
    : ["ScaledToZero", false, "NotScaledToZero", "the HPA controller did not scale the workload to zero"];

/** Returns the status with the changes applied. If a condition type occurs twice, the last one wins. */
export function updatedHpaStatus(
  { metadata, status }: HorizontalPodAutoscaler,
  { reported, ...changes }: Partial<HorizontalPodAutoscalerStatus> & { readonly reported: readonly HpaCondition[] },
  nowMs: number,
): HorizontalPodAutoscalerStatus {
  let conditions = status?.conditions ?? [];
  for (const [type, isTrue, reason, message] of new Map(reported.map((each) => [each[0], each])).values()) {
    const next = { type, status: isTrue ? "True" : "False", reason, message };
    conditions = setCondition(conditions, next, formatTime(nowMs));
  }
  return { desiredReplicas: 0, ...status, ...changes, observedGeneration: metadata.generation, conditions };
}
