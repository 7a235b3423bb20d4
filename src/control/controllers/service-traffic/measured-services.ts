/** Which Services the autoscalers follow. */
import type { Informer } from "#api/client/index.ts";
import type { HorizontalPodAutoscaler, MetricSpec } from "#api/types/autoscaling.v2.ts";

/**
 * `requestRateMetric` is the metric of Services that the cluster measures itself. Adapters for Prometheus and others
 * have no such name.
 */
const requestRateMetric = "kubun-requests-per-second";

/** Returns the name of the Service, if the metric is its rate of requests. */
export function measuredService({ object }: MetricSpec): string | undefined {
  const isRate = object?.metric.name === requestRateMetric && object.describedObject.kind === "Service";
  return isRate ? object.describedObject.name : undefined;
}

/** Returns the `namespace/name` of the Services whose rate of requests the autoscaler follows. */
export const measuredServices = ({ metadata, spec }: HorizontalPodAutoscaler): readonly string[] =>
  (spec?.metrics ?? []).flatMap((each) => measuredService(each) ?? []).map((name) => `${metadata.namespace}/${name}`);

export const byMeasuredService = "measuredService";

export function indexAutoscalers(autoscalers: Informer<HorizontalPodAutoscaler>): Informer<HorizontalPodAutoscaler> {
  autoscalers.addIndex(byMeasuredService, measuredServices);
  return autoscalers;
}
