/** `/metrics/resource`: CPU, memory and swap, as metrics-server reads them. */
import { type MetricFamily, formatMetricFamily, formatLabels, type MetricSample } from "#lib/metrics/index.ts";
import type { ContainerSample, NodeSample, PodSample } from "./sampler.ts";

const seconds = (ns: number): number => ns / 1e9;

export function formatResourceMetrics({ usage, pods }: NodeSample): string {
  const { atMs, cpu, memory } = usage;
  const ofNode = (value: number): readonly MetricSample[] => [{ labels: "", value, atMs }];
  const containers = pods.flatMap((pod) =>
    pod.containers.map((container) => ({ ...container, labels: labelsOf(pod, container) })),
  );
  const ofContainers = (value: (container: ContainerSample) => number | undefined): readonly MetricSample[] =>
    containers.flatMap(({ labels, ...container }) => {
      const found = value(container);
      return found === undefined ? [] : [{ labels, value: found, atMs: container.usage.atMs }];
    });
  const ofPods = (value: (pod: PodSample) => number | undefined): readonly MetricSample[] =>
    pods.flatMap((pod) => {
      const found = value(pod);
      return found === undefined ? [] : [{ labels: labelsOf(pod), value: found, atMs }];
    });
  const started = containers.map(({ labels, status }) => ({ labels, value: status.startedAtMs / 1000 }));
  return [
    formatMetricFamily(
      families.containerCpu,
      ofContainers((each) => seconds(each.usage.cpu.totalNs)),
    ),
    formatMetricFamily(
      families.containerMemory,
      ofContainers((each) => each.usage.memory.workingSetBytes),
    ),
    formatMetricFamily(families.containerStart, started),
    formatMetricFamily(
      families.containerSwap,
      ofContainers((each) => each.usage.memory.swapBytes),
    ),
    formatMetricFamily(families.nodeCpu, ofNode(seconds(cpu.totalNs))),
    formatMetricFamily(families.nodeMemory, ofNode(memory.workingSetBytes)),
    formatMetricFamily(families.nodeSwap, ofNode(memory.swapBytes)),
    formatMetricFamily(
      families.podCpu,
      ofPods((pod) => seconds(pod.cpuNs)),
    ),
    formatMetricFamily(
      families.podMemory,
      ofPods((pod) => sumOverContainers(pod, (each) => each.usage.memory.workingSetBytes)),
    ),
    formatMetricFamily(
      families.podSwap,
      ofPods((pod) => sumOverContainers(pod, (each) => each.usage.memory.swapBytes)),
    ),
    formatScrapeErrors(0),
  ].join("");
}

/** Formats the scrape error gauges. A failed scrape returns only these, with the value 1. */
export const formatScrapeErrors = (value: 0 | 1): string =>
  [families.error, families.formerError].map((each) => formatMetricFamily(each, [{ labels: "", value }])).join("");

function labelsOf({ pod }: PodSample, container?: ContainerSample): string {
  const { name = "", namespace = "" } = pod.metadata;
  return formatLabels({ ...(container ? { container: container.status.name } : {}), namespace, pod: name });
}

/** Returns undefined if no container has the value. */
export function sumOverContainers(
  pod: PodSample,
  value: (container: ContainerSample) => number | undefined,
): number | undefined {
  const values = pod.containers.map(value).filter((each) => each !== undefined);
  return values.length === 0 ? undefined : values.reduce((total, each) => total + each, 0);
}

const counter = (name: string, help: string): MetricFamily => ({ name, type: "counter", help });
const gauge = (name: string, help: string): MetricFamily => ({ name, type: "gauge", help });

const families = {
  containerCpu: counter("container_cpu_usage_seconds_total", "CPU time that the container has used"),
  containerMemory: gauge("container_memory_working_set_bytes", "Working set of the container"),
  containerStart: gauge("container_start_time_seconds", "Start time of the container, in seconds since the Unix epoch"),
  containerSwap: gauge("container_swap_usage_bytes", "Swap that the container uses"),
  nodeCpu: counter("node_cpu_usage_seconds_total", "CPU time that the node has used"),
  nodeMemory: gauge("node_memory_working_set_bytes", "Working set of the node"),
  nodeSwap: gauge("node_swap_usage_bytes", "Swap that the node uses"),
  podCpu: counter("pod_cpu_usage_seconds_total", "CPU time that the pod has used"),
  podMemory: gauge("pod_memory_working_set_bytes", "Working set of the pod"),
  podSwap: gauge("pod_swap_usage_bytes", "Swap that the pod uses"),
  error: gauge("resource_scrape_error", "1 if the metrics of containers could not be read"),
  formerError: gauge("scrape_error", "Former name of resource_scrape_error"),
};
