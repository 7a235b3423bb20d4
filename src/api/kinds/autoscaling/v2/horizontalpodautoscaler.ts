import { ageColumn, nameColumn, numberColumn, textColumn } from "../../columns.ts";
import { validateCounts } from "#api/meta/checks.ts";
import { defineResource, separateStatusStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type {
  HorizontalPodAutoscaler,
  HorizontalPodAutoscalerBehavior,
  HorizontalPodAutoscalerSpec,
  MetricSpec,
  MetricStatus,
} from "#api/types/autoscaling.v2.ts";
import { metricSourceField, validateApiVersions, validateAutoscalerSpec } from "./validate.ts";

export const horizontalPodAutoscalers = defineResource<HorizontalPodAutoscaler>({
  group: "autoscaling",
  version: "v2",
  kind: "HorizontalPodAutoscaler",
  plural: "horizontalpodautoscalers",
  shortNames: ["hpa"],
  categories: ["all"],
  namespaced: true,
  hasGeneration: true,
  roles: { read: "view", write: "edit" },
  subresources: [statusSubresource("HorizontalPodAutoscaler")],
  defaults: ({ spec }) => {
    if (spec) setHpaSpecDefaults(spec);
  },
  ...separateStatusStrategy,
  prepareForCreate: initialStatus({ desiredReplicas: 0 }),
  validate: ({ spec }) => validateAutoscalerSpec(spec, "spec"),
  validateCreate: validateApiVersions,
  validateUpdate: validateApiVersions,
  validateStatusUpdate: ({ status }) => validateCounts(status, ["currentReplicas", "desiredReplicas"], "status"),
  columns: [
    nameColumn,
    textColumn(
      "Reference",
      "Scaled object",
      ({ spec }) => `${spec?.scaleTargetRef?.kind}/${spec?.scaleTargetRef?.name}`,
    ),
    textColumn("Targets", "Current and target values of the metrics", ({ spec, status }) =>
      metricsText(spec?.metrics ?? [], status?.currentMetrics ?? []),
    ),
    textColumn("MinPods", "Minimum number of replicas", ({ spec }) => String(spec?.minReplicas ?? "<unset>")),
    numberColumn("MaxPods", "Maximum number of replicas", ({ spec }) => spec?.maxReplicas ?? 0),
    numberColumn("Replicas", "Current number of replicas", ({ status }) => status?.currentReplicas ?? 0),
    ageColumn,
  ],
});

const defaultCpuUtilization = 80;

/** v1 objects also get these defaults, after conversion to v2. */
export function setHpaSpecDefaults(spec: HorizontalPodAutoscalerSpec): void {
  spec.minReplicas ??= 1;
  if (!spec.metrics?.length) spec.metrics = [cpuMetric(defaultCpuUtilization)];
  if (spec.behavior) setHpaBehaviorDefaults(spec.behavior);
}

export function cpuMetric(averageUtilization: number): MetricSpec {
  return { type: "Resource", resource: { name: "cpu", target: { type: "Utilization", averageUtilization } } };
}

const quarterMinute = 15;

/**
 * By default, scales up without delay, by 100% or 4 pods per 15 seconds, whichever is more, and scales down without a
 * rate limit.
 */
export function setHpaBehaviorDefaults(behavior: HorizontalPodAutoscalerBehavior): void {
  behavior.scaleUp = {
    stabilizationWindowSeconds: 0,
    selectPolicy: "Max",
    policies: [
      { type: "Pods", value: 4, periodSeconds: quarterMinute },
      { type: "Percent", value: 100, periodSeconds: quarterMinute },
    ],
    ...behavior.scaleUp,
  };
  behavior.scaleDown = {
    selectPolicy: "Max",
    policies: [{ type: "Percent", value: 100, periodSeconds: quarterMinute }],
    ...behavior.scaleDown,
  };
}

const metricsShownMax = 2;

function metricsText(specs: readonly MetricSpec[], statuses: readonly MetricStatus[]): string {
  if (specs.length === 0) return "<none>";
  const texts = specs.map((spec, index) => metricText(spec, statuses[index]));
  const shown = texts.slice(0, metricsShownMax).join(", ");
  return texts.length > metricsShownMax ? `${shown} + ${texts.length - metricsShownMax} more...` : shown;
}

/** Returns a text such as `cpu: 40%/80%` or `5/10 (avg)`. Metrics and their statuses have the same order. */
function metricText(spec: MetricSpec, status: MetricStatus | undefined): string {
  const field = metricSourceField(spec.type);
  const source = field && spec[field];
  if (!field || !source) return "<unknown type>";
  const target = source.target ?? {};
  const current = status?.[field]?.current;
  const name = field === "resource" || field === "containerResource" ? `${spec[field]?.name}: ` : "";
  if (target.averageValue !== undefined) {
    const isAverage = field === "object" || field === "external";
    return `${name}${current?.averageValue ?? "<unknown>"}/${target.averageValue}${isAverage ? " (avg)" : ""}`;
  }
  if (name === "") return `${current?.value ?? "<unknown>"}/${target.value ?? ""}`;
  const percent = (value: number | undefined, missing: string) => (value === undefined ? missing : `${value}%`);
  return `${name}${percent(current?.averageUtilization, "<unknown>")}/${percent(target.averageUtilization, "<auto>")}`;
}
