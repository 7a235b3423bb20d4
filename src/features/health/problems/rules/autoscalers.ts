/** Rules for HorizontalPodAutoscalers, from the conditions that their controller records. */
import { findCondition } from "#api/index.ts";
import { type CoreClusterState, type RuleContext, withDescribeCommand } from "#api/problems/index.ts";
import type { HealthFinding } from "../definitions.ts";
import { classify, type MessagePatterns } from "./cause.ts";

const metricErrors: MessagePatterns = [
  [/missing request for (?<resource>\S+) in container (?<container>\S+)/, "HpaRequestMissing"],
  [/also controlled by|container \S+ not found/, "HpaInactive"],
];

/** The target was scaled to zero on purpose, or has no running pod to measure, which is the pods' problem. */
const harmlessReasons = ["ScalingDisabled", "FailedGetResourceMetric", "FailedGetContainerResourceMetric"];
/** How long a metrics adapter may take to deliver its first values. */
const firstMetricsMs = 120_000;

export function* hpaProblems(state: CoreClusterState, context: RuleContext): Iterable<HealthFinding> {
  for (const { metadata, spec, status } of state.horizontalPodAutoscalers ?? []) {
    const failure = ["AbleToScale", "ScalingActive"]
      .map((type) => findCondition(status?.conditions, type))
      .find((each) => each?.status === "False");
    if (failure === undefined || !context.isOverdue(failure.lastTransitionTime)) continue;

    const { reason = "", message: detail, lastTransitionTime: since } = failure;
    const common = { ...withDescribeCommand("HorizontalPodAutoscaler", metadata), since, detail };
    const known = classify(detail, metricErrors);
    if (reason === "FailedGetScale") {
      const target = `${spec?.scaleTargetRef.kind} ${spec?.scaleTargetRef.name}`;
      yield { ...common, code: "HpaTargetMissing", parameters: { target } };
    } else if (known) {
      yield { ...common, ...known };
    } else if (!harmlessReasons.includes(reason) && context.ageMs(since) >= firstMetricsMs) {
      yield { ...common, code: "HpaInactive" };
    }
  }
}
