/**
 * Converts HorizontalPodAutoscalers between autoscaling/v1 and v2. They are stored as v2. Annotations hold what v1 has
 * no fields for.
 */
import type { Draft, KubeObject } from "#api/meta/object.ts";
import type * as v1 from "#api/types/autoscaling.v1.ts";
import type * as v2 from "#api/types/autoscaling.v2.ts";
import { cpuMetric, setHpaSpecDefaults } from "../v2/horizontalpodautoscaler.ts";

const annotations = {
  metrics: "autoscaling.alpha.kubernetes.io/metrics",
  currentMetrics: "autoscaling.alpha.kubernetes.io/current-metrics",
  conditions: "autoscaling.alpha.kubernetes.io/conditions",
  behavior: "autoscaling.alpha.kubernetes.io/behavior",
} as const;

export function convertHpaToV2(stored: Draft<v1.HorizontalPodAutoscaler>): Draft<v2.HorizontalPodAutoscaler> {
  const { metadata, spec, status } = stored;
  const read = <T>(name: string): T | undefined => parse<T>(metadata.annotations?.[name]);
  const result: Draft<v2.HorizontalPodAutoscaler> = { ...withType(stored), metadata: withoutAnnotations(metadata) };
  if (spec) {
    const { targetCPUUtilizationPercentage: cpu, ...rest } = spec;
    const metrics = (read<v1.MetricSpec[]>(annotations.metrics) ?? []).map(metricToV2);
    if (cpu !== undefined) metrics.push(cpuMetric(cpu));
    const behavior = read<v2.HorizontalPodAutoscalerBehavior>(annotations.behavior);
    result.spec = { ...rest, ...(metrics.length > 0 ? { metrics } : {}), ...(behavior ? { behavior } : {}) };
    setHpaSpecDefaults(result.spec);
  }
  if (status) {
    const { currentCPUUtilizationPercentage: cpu, ...rest } = status;
    const metrics = (read<v1.MetricStatus[]>(annotations.currentMetrics) ?? []).map(statusToV2);
    // Prefer the annotation, which also has the raw value.
    if (metrics.length === 0 && cpu !== undefined) {
      metrics.push({ type: "Resource", resource: { name: "cpu", current: { averageUtilization: cpu } } });
    }
    const conditions = read<v2.HorizontalPodAutoscalerCondition[]>(annotations.conditions);
    result.status = {
      ...rest,
      ...(metrics.length > 0 ? { currentMetrics: metrics } : {}),
      ...(conditions ? { conditions } : {}),
    };
  }
  return result;
}

export function convertHpaFromV2(stored: KubeObject): Draft<v1.HorizontalPodAutoscaler> {
  const { metadata, spec, status } = stored as Draft<v2.HorizontalPodAutoscaler>;
  const result: Draft<v1.HorizontalPodAutoscaler> = { ...withType(stored), metadata: withoutAnnotations(metadata) };
  const write = (name: string, value: unknown): void => {
    result.metadata.annotations = { ...result.metadata.annotations, [name]: JSON.stringify(value) };
  };
  if (spec) {
    const { metrics = [], behavior, ...rest } = spec;
    const cpu = metrics.find(isCpu)?.resource?.target.averageUtilization;
    const others = metrics.filter((metric) => !isCpu(metric));
    if (others.length > 0) write(annotations.metrics, others.map(metricFromV2));
    if (behavior) write(annotations.behavior, behavior);
    result.spec = { ...rest, ...(cpu === undefined ? {} : { targetCPUUtilizationPercentage: cpu }) };
  }
  if (status) {
    const { currentMetrics = [], conditions = [], currentReplicas = 0, ...rest } = status;
    const cpu = currentMetrics.find(({ resource }) => resource?.name === "cpu")?.resource?.current.averageUtilization;
    if (currentMetrics.length > 0) write(annotations.currentMetrics, currentMetrics.map(statusFromV2));
    if (conditions.length > 0) write(annotations.conditions, conditions);
    result.status = {
      ...rest,
      currentReplicas,
      ...(cpu === undefined ? {} : { currentCPUUtilizationPercentage: cpu }),
    };
  }
  return result;
}

function withType({ apiVersion, kind }: KubeObject): { apiVersion?: string; kind?: string } {
  return { ...(apiVersion ? { apiVersion } : {}), ...(kind ? { kind } : {}) };
}

function withoutAnnotations(metadata: KubeObject["metadata"]): KubeObject["metadata"] {
  const carried: readonly string[] = Object.values(annotations);
  const all = Object.entries(metadata.annotations ?? {});
  const own = all.filter(([name]) => !carried.includes(name));
  if (own.length === all.length) return { ...metadata };
  const { annotations: _, ...rest } = metadata;
  return own.length === 0 ? rest : { ...rest, annotations: Object.fromEntries(own) };
}

/** Returns undefined for invalid JSON, which a user may have written. */
function parse<T>(text: string | undefined): T | undefined {
  if (text === undefined) return undefined;
  try {
    return JSON.parse(text) as T;
  } catch {
    return undefined;
  }
}

function isCpu({ type, resource }: v2.MetricSpec): boolean {
  return type === "Resource" && resource?.name === "cpu" && resource.target?.averageUtilization !== undefined;
}

/** Removes members that are undefined: in a stored object, they differ from absent ones. */
function compact<T extends object>(object: T): { [K in keyof T]: Exclude<T[K], undefined> } {
  return Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined)) as never;
}

function metricToV2(metric: v1.MetricSpec): v2.MetricSpec {
  const { type, object, pods, resource, containerResource, external } = metric;
  return compact({
    type,
    object: object && {
      describedObject: object.target,
      metric: identifier(object.metricName, object.selector),
      target: compact({
        type: object.averageValue === undefined ? "Value" : "AverageValue",
        // v1 requires `targetValue`, and uses 0 to mean unset.
        value: object.averageValue !== undefined && object.targetValue === "0" ? undefined : object.targetValue,
        averageValue: object.averageValue,
      }),
    },
    pods: pods && {
      metric: identifier(pods.metricName, pods.selector),
      target: compact({ type: "AverageValue", averageValue: pods.targetAverageValue }),
    },
    resource: resource && { name: resource.name, target: resourceTarget(resource) },
    containerResource: containerResource && {
      name: containerResource.name,
      container: containerResource.container,
      target: resourceTarget(containerResource),
    },
    external: external && {
      metric: identifier(external.metricName, external.metricSelector),
      target: compact({
        type: external.targetValue === undefined ? "AverageValue" : "Value",
        value: external.targetValue,
        averageValue: external.targetAverageValue,
      }),
    },
  }) as v2.MetricSpec;
}

function identifier(name: string, selector: v2.MetricIdentifier["selector"]): v2.MetricIdentifier {
  return { name, ...(selector ? { selector } : {}) };
}

function resourceTarget(source: Omit<v1.ResourceMetricSource, "name">): v2.MetricTarget {
  const { targetAverageUtilization: averageUtilization, targetAverageValue: averageValue } = source;
  const type = averageUtilization === undefined ? "AverageValue" : "Utilization";
  return compact({ type, averageUtilization, averageValue }) as v2.MetricTarget;
}

function metricFromV2(metric: v2.MetricSpec): v1.MetricSpec {
  const { type, object, pods, resource, containerResource, external } = metric;
  const ofResource = (source: v2.ResourceMetricSource) =>
    compact({
      name: source.name,
      targetAverageUtilization: source.target.averageUtilization,
      targetAverageValue: source.target.averageValue,
    });
  return compact({
    type,
    object:
      object &&
      compact({
        target: object.describedObject,
        metricName: object.metric.name,
        targetValue: object.target.value ?? "0",
        selector: object.metric.selector,
        averageValue: object.target.averageValue,
      }),
    pods:
      pods &&
      compact({
        metricName: pods.metric.name,
        targetAverageValue: pods.target.averageValue ?? "0",
        selector: pods.metric.selector,
      }),
    resource: resource && ofResource(resource),
    containerResource: containerResource && {
      ...ofResource(containerResource),
      container: containerResource.container,
    },
    external:
      external &&
      compact({
        metricName: external.metric.name,
        metricSelector: external.metric.selector,
        targetValue: external.target.value,
        targetAverageValue: external.target.averageValue,
      }),
  }) as v1.MetricSpec;
}

function statusToV2(status: v1.MetricStatus): v2.MetricStatus {
  const { type, object, pods, resource, containerResource, external } = status;
  const ofResource = (source: v1.ResourceMetricStatus) => ({
    name: source.name,
    current: compact({
      averageUtilization: source.currentAverageUtilization,
      averageValue: source.currentAverageValue,
    }),
  });
  return compact({
    type,
    object: object && {
      describedObject: object.target,
      metric: identifier(object.metricName, object.selector),
      current: compact({ value: object.currentValue, averageValue: object.averageValue }),
    },
    pods: pods && {
      metric: identifier(pods.metricName, pods.selector),
      current: { averageValue: pods.currentAverageValue },
    },
    resource: resource && ofResource(resource),
    containerResource: containerResource && {
      ...ofResource(containerResource),
      container: containerResource.container,
    },
    external: external && {
      metric: identifier(external.metricName, external.metricSelector),
      current: compact({ value: external.currentValue, averageValue: external.currentAverageValue }),
    },
  }) as v2.MetricStatus;
}

function statusFromV2(status: v2.MetricStatus): v1.MetricStatus {
  const { type, object, pods, resource, containerResource, external } = status;
  const ofResource = (source: v2.ResourceMetricStatus) =>
    compact({
      name: source.name,
      currentAverageUtilization: source.current.averageUtilization,
      currentAverageValue: source.current.averageValue ?? "0",
    });
  return compact({
    type,
    object:
      object &&
      compact({
        target: object.describedObject,
        metricName: object.metric.name,
        currentValue: object.current.value ?? "0",
        selector: object.metric.selector,
        averageValue: object.current.averageValue,
      }),
    pods:
      pods &&
      compact({
        metricName: pods.metric.name,
        currentAverageValue: pods.current.averageValue ?? "0",
        selector: pods.metric.selector,
      }),
    resource: resource && ofResource(resource),
    containerResource: containerResource && {
      ...ofResource(containerResource),
      container: containerResource.container,
    },
    external:
      external &&
      compact({
        metricName: external.metric.name,
        metricSelector: external.metric.selector,
        currentValue: external.current.value ?? "0",
        currentAverageValue: external.current.averageValue,
      }),
  }) as v1.MetricStatus;
}
