/** Reads one autoscaler metric from the resource, custom or external metrics API, or from proxy traffic reports. */
import { formatSelector, parseTime, selectorFromLabelSelector } from "#api/index.ts";
import type { MetricIdentifier, MetricSpec, ObjectMetricSource } from "#api/types/autoscaling.v2.ts";
import type { PodMetrics } from "#api/types/metrics.v1beta1.ts";
import { errorMessage, getKey, parseDuration, raceTimeout } from "#lib/base/index.ts";
import type { ControllerContext } from "../controller.ts";
import { metricTargetService, type ServiceTrafficHistory } from "../service-traffic/index.ts";
import { metricFailure, milliValueOf, type PodSample, type MetricReading } from "./proposal.ts";

export interface MetricContext extends Pick<ControllerContext, "client" | "kinds" | "world"> {
  readonly traffic: ServiceTrafficHistory;
}

export interface MetricScope {
  readonly namespace: string;
  /** The pod label selector. */
  readonly selector: string;
}

/** A value from custom.metrics.k8s.io or external.metrics.k8s.io. */
interface MetricValue {
  readonly describedObject?: { readonly name?: string };
  readonly value: string;
}

const customGroup = "custom.metrics.k8s.io";
const timeoutMs = 10_000;

/** Never rejects. A metrics server error is returned as a failure of this metric only. */
export async function readMetric(
  context: MetricContext,
  metric: MetricSpec,
  scope: MetricScope,
): Promise<MetricReading> {
  const result = read(context, metric, scope).catch((error: unknown) => metricFailure(errorMessage(error)));
  return raceTimeout(context.world.clock, timeoutMs, {
    result,
    late: metricFailure("timed out waiting for the metrics API"),
  });
}

async function read(context: MetricContext, metric: MetricSpec, scope: MetricScope): Promise<MetricReading> {
  const { namespace, selector } = scope;
  const { resource, containerResource, pods, object, external } = metric;
  const service = metricTargetService(metric);
  if (service !== undefined) {
    const rate = context.traffic.requestsPerSecond(`${namespace}/${service}`);
    if (rate === undefined)
      return metricFailure(`no request counts are available for Service ${service}; check that it exists`);
    return { type: "total", milli: Math.ceil(rate * 1000) };
  }
  if (external) {
    const path = `namespaces/${namespace}/${encodeURIComponent(external.metric.name)}`;
    const query = { labelSelector: selectorOf(external.metric) };
    return totalOf(await itemsAt(context, `external.metrics.k8s.io/v1beta1/${path}`, query));
  }
  if (object) return totalOf(await customItems(context, pathOf(context, object, namespace), object.metric));
  if (pods) {
    const items = await customItems(context, `namespaces/${namespace}/pods/*`, pods.metric, selector);
    const samples = items.map((each) => [each.describedObject?.name ?? "", sampleOf(each.value)] as const);
    return { type: "pods", byName: new Map(samples) };
  }
  const path = `metrics.k8s.io/v1beta1/namespaces/${namespace}/pods`;
  const items = await itemsAt<PodMetrics>(context, path, { labelSelector: selector });
  const name = (resource ?? containerResource)!.name;
  return { type: "pods", byName: new Map(items.flatMap((each) => usageOf(each, name, containerResource?.container))) };
}

/** Skips the pod if any container does not report the resource, because the sum would be too low. */
function usageOf(pod: PodMetrics, resource: string, only: string | undefined): (readonly [string, PodSample])[] {
  const amounts = pod.containers
    .filter(({ name }) => only === undefined || name === only)
    .map(({ usage }) => getKey(usage, resource));
  if (amounts.length === 0 || amounts.includes(undefined)) return [];
  const milli = amounts.reduce((sum, each) => sum + milliValueOf(each!), 0);
  const sinceMs = (parseTime(pod.timestamp) ?? 0) - (parseDuration(pod.window) ?? 0);
  return [[pod.metadata.name!, { milli, sinceMs }]];
}

const sampleOf = (value: string): PodSample => ({ milli: milliValueOf(value), sinceMs: 0 });

const totalOf = (items: readonly MetricValue[]): MetricReading => ({
  type: "total",
  milli: items.reduce((sum, { value }) => sum + milliValueOf(value), 0),
});

/** A Namespace object always refers to the autoscaler's own namespace, regardless of the name given. */
function pathOf({ kinds }: MetricContext, { describedObject }: ObjectMetricSource, namespace: string): string {
  const kind = kinds.findKind(describedObject);
  if (kind === undefined) throw new Error(`the kind ${describedObject.kind} is not served`);
  const resource = kind.group === "" ? kind.plural : `${kind.plural}.${kind.group}`;
  if (resource === "namespaces") return `namespaces/${namespace}/metrics`;
  return `namespaces/${namespace}/${resource}/${encodeURIComponent(describedObject.name)}`;
}

async function customItems(context: MetricContext, objects: string, metric: MetricIdentifier, labelSelector = "") {
  const group = await context.client.raw(`/apis/${customGroup}`).catch((cause: unknown) => {
    throw new Error(`the ${customGroup} API is unavailable; install an adapter for your metrics`, { cause });
  });
  const { preferredVersion } = (await group.json()) as { readonly preferredVersion: { readonly version: string } };
  const path = `${customGroup}/${preferredVersion.version}/${objects}/${encodeURIComponent(metric.name)}`;
  return itemsAt(context, path, { labelSelector, metricLabelSelector: selectorOf(metric) });
}

const selectorOf = ({ selector = {} }: MetricIdentifier): string => formatSelector(selectorFromLabelSelector(selector));

async function itemsAt<T = MetricValue>({ client }: MetricContext, path: string, query: Record<string, string>) {
  const parameters = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== ""));
  const response = await client.raw(`/apis/${path}?${parameters}`, { headers: { accept: "application/json" } });
  const { items } = (await response.json()) as { readonly items?: readonly T[] };
  if (!items?.length) throw new Error(`no metrics returned from ${path.split("/")[0]}`);
  return items;
}
