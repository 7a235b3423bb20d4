/** Validation of HorizontalPodAutoscalers. v1 objects are converted first. */
import { validateDns1123Label, validateRequiredSegment } from "#api/meta/checks.ts";
import type { Draft } from "#api/meta/object.ts";
import { tryParseQuantity } from "#api/meta/quantity.ts";
import { forbiddenField, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type {
  CrossVersionObjectReference,
  HorizontalPodAutoscaler,
  HorizontalPodAutoscalerSpec,
  HPAScalingPolicy,
  HPAScalingRules,
  MetricSpec,
  MetricTarget,
} from "#api/types/autoscaling.v2.ts";
import { getKey } from "#lib/base/index.ts";
import { validateContainerResourceName } from "../../core/v1/pod/resources.ts";

const periodSecondsMax = 1800;
const stabilizationSecondsMax = 3600;

export function validateAutoscalerSpec(
  spec: Partial<HorizontalPodAutoscalerSpec> | undefined,
  path: string,
): FieldError[] {
  const { minReplicas, maxReplicas = 0, scaleTargetRef, metrics = [], behavior } = spec ?? {};
  const errors: FieldError[] = [];
  const refuse = (field: "minReplicas" | "maxReplicas", value: number, detail: string) =>
    errors.push(invalidValue(`${path}.${field}`, value, detail));
  if (minReplicas !== undefined && minReplicas < 0) {
    refuse("minReplicas", minReplicas, "must be greater than or equal to 0");
  }
  // With zero pods, only these metric types can signal when to scale up again (KEP-2021).
  if (minReplicas === 0 && !metrics.some(({ type }) => type === "Object" || type === "External")) {
    const detail = "must specify at least one Object or External metric to support scaling to zero replicas";
    errors.push(forbiddenField(`${path}.metrics`, detail));
  }
  if (maxReplicas < 1) refuse("maxReplicas", maxReplicas, "must be greater than 0");
  if (minReplicas !== undefined && maxReplicas < minReplicas) {
    refuse("maxReplicas", maxReplicas, "must be greater than or equal to `minReplicas`");
  }
  return [
    ...errors,
    ...validateReference(scaleTargetRef, `${path}.scaleTargetRef`),
    ...metrics.flatMap((metric, index) => validateMetric(metric, `${path}.metrics[${index}]`)),
    ...validateRules(behavior?.scaleUp, `${path}.behavior.scaleUp`),
    ...validateRules(behavior?.scaleDown, `${path}.behavior.scaleDown`),
  ];
}

function validateReference(reference: Partial<CrossVersionObjectReference> | undefined, path: string): FieldError[] {
  return [
    ...validateRequiredSegment(reference?.kind, `${path}.kind`),
    ...validateRequiredSegment(reference?.name, `${path}.name`),
  ];
}

/**
 * Validates the apiVersions of referenced objects. An invalid value that is already stored does not block an update.
 */
export function validateApiVersions(
  { spec }: Draft<HorizontalPodAutoscaler>,
  old?: Draft<HorizontalPodAutoscaler>,
): FieldError[] {
  const target = spec?.scaleTargetRef;
  const before = old?.spec?.scaleTargetRef;
  const isSameTarget = old !== undefined && target?.apiVersion === before?.apiVersion && target?.kind === before?.kind;
  return [
    ...(isSameTarget
      ? []
      : validateApiVersion(target, "spec.scaleTargetRef", target?.kind !== "ReplicationController")),
    ...(validateDescribedObjects(old?.spec?.metrics).length > 0 ? [] : validateDescribedObjects(spec?.metrics)),
  ];
}

const validateDescribedObjects = (metrics: readonly MetricSpec[] = []): FieldError[] =>
  metrics.flatMap(({ object }, index) =>
    validateApiVersion(object?.describedObject, `spec.metrics[${index}].object.describedObject`, false),
  );

function validateApiVersion(
  reference: CrossVersionObjectReference | undefined,
  path: string,
  needsGroup: boolean,
): FieldError[] {
  const apiVersion = reference?.apiVersion ?? "";
  const refuse = (detail: string) => [invalidValue(`${path}.apiVersion`, apiVersion, detail)];
  if (apiVersion.split("/").length > 2) return refuse(`unexpected GroupVersion string: ${apiVersion}`);
  return needsGroup && apiVersion.indexOf("/") < 1 ? refuse("apiVersion must specify API group") : [];
}

const selectPolicies = ["Disabled", "Max", "Min"];

function validateRules(rules: HPAScalingRules | undefined, path: string): FieldError[] {
  if (!rules) return [];
  const { stabilizationWindowSeconds: window, selectPolicy, policies = [], tolerance } = rules;
  const errors: FieldError[] = [];
  if (window !== undefined && window < 0) {
    errors.push(invalidValue(`${path}.stabilizationWindowSeconds`, window, "must be greater than or equal to zero"));
  }
  if (window !== undefined && window > stabilizationSecondsMax) {
    const detail = `must be less than or equal to ${stabilizationSecondsMax}`;
    errors.push(invalidValue(`${path}.stabilizationWindowSeconds`, window, detail));
  }
  if (selectPolicy !== undefined && !selectPolicies.includes(selectPolicy)) {
    errors.push(notSupported(`${path}.selectPolicy`, selectPolicy, selectPolicies));
  }
  if (policies.length === 0) errors.push(required(`${path}.policies`, "must specify at least one Policy"));
  errors.push(...policies.flatMap((policy, index) => validatePolicy(policy, `${path}.policies[${index}]`)));
  if (tolerance !== undefined && (tryParseQuantity(tolerance)?.nanos ?? -1n) < 0n) {
    errors.push(invalidValue(`${path}.tolerance`, tolerance, "must be greater or equal to zero"));
  }
  return errors;
}

function validatePolicy(
  { type = "", value = 0, periodSeconds = 0 }: Partial<HPAScalingPolicy>,
  path: string,
): FieldError[] {
  const errors: FieldError[] = [];
  if (type !== "Pods" && type !== "Percent") errors.push(notSupported(`${path}.type`, type, ["Percent", "Pods"]));
  if (value <= 0) errors.push(invalidValue(`${path}.value`, value, "must be greater than zero"));
  if (periodSeconds <= 0)
    errors.push(invalidValue(`${path}.periodSeconds`, periodSeconds, "must be greater than zero"));
  if (periodSeconds > periodSecondsMax) {
    const detail = `must be less than or equal to ${periodSecondsMax}`;
    errors.push(invalidValue(`${path}.periodSeconds`, periodSeconds, detail));
  }
  return errors;
}

/** Maps each metric type to its source field, in upstream's order. */
const sources = {
  Object: "object",
  External: "external",
  Pods: "pods",
  Resource: "resource",
  ContainerResource: "containerResource",
} as const;

type SourceField = (typeof sources)[keyof typeof sources];

export function metricSourceField(type: string): SourceField | undefined {
  return getKey(sources, type);
}

function validateMetric(metric: MetricSpec, path: string): FieldError[] {
  const type = metric.type ?? "";
  const expected = metricSourceField(type);
  const present = Object.values(sources).filter((field) => metric[field]);
  const errors: FieldError[] = [];
  if (type === "") errors.push(required(`${path}.type`, "must specify a metric source type"));
  if (!expected) errors.push(notSupported(`${path}.type`, type, Object.keys(sources).sort()));
  const [first] = present;
  if (first) errors.push(...validateSource(metric, first, `${path}.${first}`));
  if (expected && !metric[expected]) {
    errors.push(required(`${path}.${expected}`, "must populate information for the given metric source"));
  }
  if (present.length === 1) return errors;
  return [
    ...errors,
    ...present
      .filter((field) => field !== expected)
      .map((field) => forbiddenField(`${path}.${field}`, "must populate the given metric source only")),
  ];
}

function validateSource(metric: MetricSpec, field: SourceField, path: string): FieldError[] {
  const target: Partial<MetricTarget> = metric[field]?.target ?? {};
  const targetErrors = validateTarget(target, `${path}.target`);
  switch (field) {
    case "object":
      return [
        ...validateReference(metric.object?.describedObject, `${path}.describedObject`),
        ...validateIdentifier(metric.object?.metric?.name, path),
        ...targetErrors,
        ...needsValue(target, path, "must set either a target value or averageValue"),
      ];
    case "external":
      return [
        ...validateIdentifier(metric.external?.metric?.name, path),
        ...targetErrors,
        ...needsValue(target, path, "must set either a target value for metric or a per-pod target"),
        ...(target.value !== undefined && target.averageValue !== undefined
          ? [forbiddenField(`${path}.target.value`, "may not set both a target value for metric and a per-pod target")]
          : []),
      ];
    case "pods":
      return [
        ...validateIdentifier(metric.pods?.metric?.name, path),
        ...targetErrors,
        ...(target.averageValue === undefined
          ? [required(`${path}.target.averageValue`, "must specify a positive target averageValue")]
          : []),
      ];
    case "resource":
    case "containerResource":
      return [...validateResource(metric, field, path), ...targetErrors, ...needsUtilization(target, `${path}.target`)];
  }
}

const validateIdentifier = (name: string | undefined, path: string): FieldError[] =>
  validateRequiredSegment(name, `${path}.metric.name`, "must specify a metric name");

function validateResource(metric: MetricSpec, field: "resource" | "containerResource", path: string): FieldError[] {
  const name = metric[field]?.name;
  const errors = name ? [] : [required(`${path}.name`, "must specify a resource name")];
  if (field === "resource") return errors;
  if (name) errors.push(...validateContainerResourceName(name, `${path}.name`));
  const container = metric.containerResource?.container;
  if (!container) return [...errors, required(`${path}.container`, "must specify a container")];
  return [...errors, ...validateDns1123Label(container, `${path}.container`)];
}

function needsValue(target: Partial<MetricTarget>, path: string, detail: string): FieldError[] {
  if (target.value !== undefined || target.averageValue !== undefined) return [];
  return [required(`${path}.target.averageValue`, detail)];
}

function needsUtilization({ averageUtilization, averageValue }: Partial<MetricTarget>, path: string): FieldError[] {
  if (averageUtilization === undefined && averageValue === undefined) {
    return [required(`${path}.averageUtilization`, "must set either a target raw value or a target utilization")];
  }
  if (averageUtilization === undefined || averageValue === undefined) return [];
  return [forbiddenField(`${path}.averageValue`, "may not set both a target raw value and a target utilization")];
}

const targetTypes = ["Utilization", "Value", "AverageValue"];

function validateTarget(target: Partial<MetricTarget>, path: string): FieldError[] {
  const { type = "", averageUtilization } = target;
  const errors: FieldError[] = [];
  if (type === "") errors.push(required(`${path}.type`, "must specify a metric target type"));
  if (!targetTypes.includes(type)) {
    errors.push(invalidValue(`${path}.type`, type, "must be either Utilization, Value, or AverageValue"));
  }
  for (const field of ["value", "averageValue"] as const) {
    const text = target[field];
    if (text === undefined || (tryParseQuantity(text)?.nanos ?? 0n) > 0n) continue;
    errors.push(invalidValue(`${path}.${field}`, text, "must be positive"));
  }
  if (averageUtilization !== undefined && averageUtilization < 1) {
    errors.push(invalidValue(`${path}.averageUtilization`, averageUtilization, "must be greater than 0"));
  }
  return errors;
}
