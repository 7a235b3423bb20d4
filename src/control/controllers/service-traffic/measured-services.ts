/** Finds the Services whose request rate autoscalers use as a metric. */
import type { Informer } from "#api/client/index.ts";
import type { HorizontalPodAutoscaler, MetricSpec } from "#api/types/autoscaling.v2.ts";

/** The built-in Service request rate metric. Its name does not collide with those of Prometheus or other adapters. */
const requestRateMetric = "kubun-requests-per-second";

/** Returns the Service name if this is a request rate metric. */
export function metricTargetService({ object }: MetricSpec): string | undefined {
  const isRate = object?.metric.name === requestRateMetric && object.describedObject.kind === "Service";
  return isRate ? object.describedObject.name : undefined;
}

/** Returns the `namespace/name` of each Service whose request rate the autoscaler uses. */
export const metricTargetServices = ({ metadata, spec }: HorizontalPodAutoscaler): readonly string[] =>
  (spec?.metrics ?? [])
    .flatMap((each) => metricTargetService(each) ?? [])
    .map((name) => `${metadata.namespace}/${name}`);

export const byMetricTargetService = "measuredService";

export function indexAutoscalers(autoscalers: Informer<HorizontalPodAutoscaler>): Informer<HorizontalPodAutoscaler> {
  autoscalers.addIndex(byMetricTargetService, metricTargetServices);
  return autoscalers;
}
