/** `/metrics/cadvisor`: the series that Kubernetes dashboards and alerts read, with cAdvisor's names and labels. */
import type { Pod } from "#api/types/core.v1.ts";
import type { CgroupResources, DiskUsage, NetworkUsage, ResourceUsage } from "#node/runtime/index.ts";
import { findContainer } from "../pod/pod-spec.ts";
import {
  type MetricFamily,
  formatMetricFamily,
  formatLabels,
  joinLabels,
  type MetricSample,
} from "#lib/metrics/index.ts";
import { containerCgroupOf, containerAllocationOf } from "../resize/sizes.ts";
import type { ContainerSample, NodeSample } from "./sampler.ts";

export function formatCadvisorMetrics(sample: NodeSample): string {
  const { pods } = sample;
  const containers = pods.flatMap(({ pod, containers: own }) =>
    own.map((container) => ({
      ...container,
      labels: formatLabels(labelsOf(pod, container)),
      resources: resourcesOf(pod, container),
    })),
  );
  const ofContainers = containerFamilies.map(({ of, ...family }) =>
    formatMetricFamily(
      family,
      containers.flatMap(({ labels, ...container }) =>
        of(container).flatMap(({ value, more = "" }) =>
          value === undefined ? [] : [{ labels: joinLabels(labels, more), value, atMs: container.usage.atMs }],
        ),
      ),
    ),
  );
  return [...ofContainers, formatDisks(sample, containers), formatNetworks(sample), formatMachine(sample)].join("");
}

type MeasuredContainer = ContainerSample & { readonly resources: CgroupResources };

interface ContainerFamily extends MetricFamily {
  readonly of: (container: MeasuredContainer) => readonly {
    readonly value: number | undefined;
    /** Labels in addition to the container's common ones. */
    readonly more?: string;
  }[];
}

/** All series of a family need the same label names, so node and pod series get empty values. */
function labelsOf(pod: Pod | undefined, container?: ContainerSample, id = container?.usage.cgroup ?? "/") {
  const { name = "", namespace = "" } = pod?.metadata ?? {};
  const { status } = container ?? {};
  const ofContainer = { container: status?.name ?? "", id, image: status?.image ?? "", name: status?.id ?? "" };
  return { ...ofContainer, namespace, pod: name };
}

function resourcesOf(pod: Pod, { status }: ContainerSample): CgroupResources {
  const found = findContainer(pod, status.name);
  return containerCgroupOf(containerAllocationOf(pod, found?.container ?? { name: status.name }));
}

const family =
  (type: MetricFamily["type"]) =>
  (name: string, help: string, of: (usage: ResourceUsage) => number | undefined): ContainerFamily => ({
    name: `container_${name}`,
    type,
    help,
    of: ({ usage }) => [{ value: of(usage) }],
  });
const counter = family("counter");
const gauge = family("gauge");

const seconds = (ns: number | undefined): number | undefined => (ns === undefined ? undefined : ns / 1e9);

const waited = (resource: "cpu" | "memory" | "io", kind: "waiting" | "stalled"): ContainerFamily =>
  counter(
    `pressure_${resource}_${kind}_seconds_total`,
    `Time during which ${kind === "waiting" ? "some" : "all"} tasks waited for ${resource}`,
    ({ pressure }) => seconds(pressure && pressure[resource][kind === "waiting" ? "someUs" : "fullUs"] * 1000),
  );

const containerFamilies: readonly ContainerFamily[] = [
  {
    ...counter("cpu_usage_seconds_total", "CPU time used", () => undefined),
    of: ({ usage }) => [{ value: usage.cpu.totalNs / 1e9, more: 'cpu="total"' }],
  },
  counter("cpu_user_seconds_total", "CPU time used in user mode", ({ cpu }) => seconds(cpu.userNs)),
  counter("cpu_system_seconds_total", "CPU time used in kernel mode", ({ cpu }) => seconds(cpu.systemNs)),
  counter("cpu_cfs_periods_total", "Elapsed CPU limit enforcement periods", ({ cpu }) => cpu.throttling?.periods),
  counter(
    "cpu_cfs_throttled_periods_total",
    "Periods in which the container was throttled",
    ({ cpu }) => cpu.throttling?.throttledPeriods,
  ),
  counter("cpu_cfs_throttled_seconds_total", "Time for which the container was throttled", ({ cpu }) =>
    seconds(cpu.throttling?.throttledNs),
  ),
  gauge("memory_working_set_bytes", "Memory that the kernel cannot easily free", (each) => each.memory.workingSetBytes),
  gauge("memory_usage_bytes", "Total memory usage, including page cache", ({ memory }) => memory.usageBytes),
  gauge("memory_rss", "Anonymous memory (RSS)", ({ memory }) => memory.rssBytes),
  gauge("memory_cache", "Page cache", ({ memory }) => memory.cacheBytes),
  gauge("memory_mapped_file", "Memory-mapped files", ({ memory }) => memory.mappedFileBytes),
  gauge("memory_kernel_usage", "Kernel memory", ({ memory }) => memory.kernelBytes),
  gauge("memory_swap", "Swap", ({ memory }) => memory.swapBytes),
  gauge("memory_max_usage_bytes", "Peak memory usage", ({ memory }) => memory.peakBytes),
  counter("memory_failcnt", "How often the memory limit was reached", ({ memory }) => memory.limitHits),
  {
    ...counter("memory_failures_total", "Page faults", () => undefined),
    of: ({ usage: { memory } }) =>
      (["container", "hierarchy"] as const).flatMap((scope) => [
        { value: memory.pageFaults, more: formatLabels({ failure_type: "pgfault", scope }) },
        { value: memory.majorPageFaults, more: formatLabels({ failure_type: "pgmajfault", scope }) },
      ]),
  },
  counter("oom_events_total", "Processes killed by the OOM killer", ({ memory }) => memory.outOfMemoryKills),
  gauge("processes", "Processes", ({ processes }) => processes),
  gauge("threads", "Threads", ({ threads }) => threads),
  waited("cpu", "waiting"),
  waited("cpu", "stalled"),
  waited("memory", "waiting"),
  waited("memory", "stalled"),
  waited("io", "waiting"),
  waited("io", "stalled"),
  {
    ...gauge("start_time_seconds", "Start time, in seconds since the Unix epoch", () => undefined),
    of: ({ status }) => [{ value: status.startedAtMs / 1000 }],
  },
  gauge("last_seen", "Time of the measurement, in seconds since the Unix epoch", ({ atMs }) => Math.floor(atMs / 1000)),
  {
    ...gauge("spec_cpu_period", "Period of the CPU limit in microseconds", () => undefined),
    of: ({ resources }) => [{ value: resources.cpuPeriodUs }],
  },
  {
    ...gauge("spec_cpu_quota", "CPU time allowed in each period, in microseconds", () => undefined),
    of: ({ resources }) => [{ value: resources.cpuQuotaUs || undefined }],
  },
  {
    ...gauge("spec_cpu_shares", "CPU weight relative to other containers", () => undefined),
    of: ({ resources }) => [{ value: resources.cpuShares }],
  },
  {
    ...gauge("spec_memory_limit_bytes", "Memory limit, or 0 if unlimited", () => undefined),
    of: ({ resources }) => [{ value: resources.memoryLimitBytes }],
  },
];

type Labeled = ContainerSample & { readonly labels: string };

function formatDisks({ usage }: NodeSample, containers: readonly Labeled[]): string {
  const series = (name: string, help: string, of: (disk: DiskUsage) => number): string =>
    formatMetricFamily(
      { name: `container_fs_${name}`, type: "counter", help },
      containers.flatMap(({ labels, usage: { disks, atMs } }) =>
        disks.map((disk) => {
          const key = `${disk.major}:${disk.minor}`;
          const device = formatLabels({ device: usage.diskNames.get(key) ?? key });
          return { labels: joinLabels(labels, device), value: of(disk), atMs };
        }),
      ),
    );
  const { disk, atMs } = usage;
  const node = formatLabels({ ...labelsOf(undefined), device: disk.device });
  const ofNode = (name: string, help: string, value: number): string =>
    formatMetricFamily({ name: `container_fs_${name}`, type: "gauge", help }, [{ labels: node, value, atMs }]);
  return [
    series("reads_bytes_total", "Bytes read", ({ readBytes }) => readBytes),
    series("writes_bytes_total", "Bytes written", ({ writtenBytes }) => writtenBytes),
    series("reads_total", "Reads", ({ reads }) => reads),
    series("writes_total", "Writes", ({ writes }) => writes),
    ofNode("limit_bytes", "Size of the file system", disk.totalBytes),
    ofNode("usage_bytes", "Used bytes of the file system", disk.usedBytes),
    ofNode("inodes_total", "Inodes of the file system", disk.inodes),
    ofNode("inodes_free", "Free inodes of the file system", disk.inodesFree),
  ].join("");
}

function formatNetworks({ usage, pods }: NodeSample): string {
  const devices = [
    ...usage.networks.map((network) => ({ network, labels: labelsOf(undefined) })),
    ...pods.flatMap(({ pod, sandbox, network, containers }) => {
      const group = containers[0]?.usage.cgroup.replace(/\/[^/]+$/, "") ?? `/${sandbox.id}`;
      return network ? [{ network, labels: { ...labelsOf(pod, undefined, group), name: sandbox.id } }] : [];
    }),
  ].map(({ network, labels }) => ({ network, labels: formatLabels({ ...labels, interface: network.device }) }));
  return (["receive", "transmit"] as const)
    .flatMap((direction) =>
      networkCounts.map(({ name, help, of }) =>
        formatMetricFamily(
          { name: `container_network_${direction}_${name}_total`, type: "counter", help: `${help}: ${direction}` },
          devices.map(({ network, labels }): MetricSample => {
            const count = direction === "receive" ? network.received : network.sent;
            return { labels, value: of(count), atMs: usage.atMs };
          }),
        ),
      ),
    )
    .join("");
}

const networkCounts: readonly {
  readonly name: string;
  readonly help: string;
  readonly of: (count: NetworkUsage["sent"]) => number;
}[] = [
  { name: "bytes", help: "Bytes", of: ({ bytes }) => bytes },
  { name: "packets", help: "Packets", of: ({ packets }) => packets },
  { name: "packets_dropped", help: "Dropped packets", of: ({ dropped }) => dropped },
  { name: "errors", help: "Errors", of: ({ errors }) => errors },
];

function formatMachine({ machine, usage }: NodeSample): string {
  const { bootId, machineId, systemUuid } = machine;
  const labels = formatLabels({ boot_id: bootId, machine_id: machineId, system_uuid: systemUuid });
  const one = (name: string, help: string, value: number): string =>
    formatMetricFamily({ name, type: "gauge", help }, [{ labels, value }]);
  const versions = formatLabels({ kernelVersion: machine.kernelVersion, osVersion: machine.osImage });
  return [
    one("machine_cpu_cores", "Logical CPUs", machine.cpus),
    one("machine_memory_bytes", "Memory", machine.memoryBytes),
    one("machine_swap_bytes", "Swap", usage.memory.swapTotalBytes),
    formatMetricFamily({ name: "cadvisor_version_info", type: "gauge", help: "Kernel and OS versions of the node" }, [
      { labels: versions, value: 1 },
    ]),
    formatMetricFamily({ name: "container_scrape_error", type: "gauge", help: "1 if containers could not be read" }, [
      { labels: "", value: 0 },
    ]),
  ].join("");
}
