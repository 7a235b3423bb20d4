/** `/metrics`: the kubelet's own metrics, with upstream's names. */
import type { Pod } from "#api/types/core.v1.ts";
import {
  type MetricFamily,
  formatMetricFamily,
  formatLabels,
  formatProcessMetrics,
  type MetricSample,
} from "#lib/metrics/index.ts";
import type { FileSystemUsage } from "./machine-usage.ts";
import type { PvcUsageSample, NodeSample } from "./sampler.ts";
import type { ContainerStatus, SandboxStatus } from "#node/runtime/index.ts";

export interface KubeletMetricsInput {
  readonly nodeName: string;
  readonly version: string;
  readonly sandboxes: readonly SandboxStatus[];
  readonly containers: readonly ContainerStatus[];
  readonly sample: NodeSample;
  readonly podClaims: readonly { readonly pod: Pod; readonly claims: readonly PvcUsageSample[] }[];
  /** One entry per pod. */
  readonly volumeCounts: readonly Readonly<Record<"desired" | "actual", number>>[];
}

const gauge = (name: string, help: string): MetricFamily => ({ name, type: "gauge", help });

export function formatKubeletMetrics(input: KubeletMetricsInput): string {
  const { nodeName, version, sandboxes, containers, sample, volumeCounts } = input;
  const states = Map.groupBy(containers, ({ state }) => state);
  const ofStates = [...states].map(([state, { length }]) => ({
    labels: formatLabels({ container_state: state }),
    value: length,
  }));
  const ofVolumes = (["desired", "actual"] as const).map((state) => ({
    labels: formatLabels({ state: `${state}_state_of_world` }),
    value: volumeCounts.reduce((sum, counts) => sum + counts[state], 0),
  }));
  const running = sandboxes.filter(({ state }) => state === "ready").length;
  const build = formatLabels({ git_version: version, platform: `linux/${sample.machine.architecture}` });
  const one = (family: MetricFamily, value: number): string => formatMetricFamily(family, [{ labels: "", value }]);
  return [
    formatMetricFamily(gauge("kubelet_node_name", "Name of the node"), [
      { labels: formatLabels({ node: nodeName }), value: 1 },
    ]),
    one(gauge("kubelet_running_pods", "Pods with a running sandbox"), running),
    formatMetricFamily(gauge("kubelet_running_containers", "Containers by state"), ofStates),
    formatMetricFamily(
      gauge("volume_manager_total_volumes", "Volumes that pods need (desired) and that are set up (actual)"),
      ofVolumes,
    ),
    formatVolumes(input),
    formatMetricFamily(gauge("kubernetes_build_info", "Version of this binary"), [{ labels: build, value: 1 }]),
    formatProcessMetrics(sample.usage.process),
  ].join("");
}

const volumeFamilies: readonly (MetricFamily & { readonly of: (usage: FileSystemUsage) => number })[] = [
  { ...gauge("available_bytes", "Available bytes in the volume"), of: ({ availableBytes }) => availableBytes },
  { ...gauge("capacity_bytes", "Size of the volume"), of: ({ totalBytes }) => totalBytes },
  { ...gauge("used_bytes", "Used bytes of the volume"), of: ({ usedBytes }) => usedBytes },
  { ...gauge("inodes", "Inodes of the volume"), of: ({ inodes }) => inodes },
  { ...gauge("inodes_free", "Free inodes"), of: ({ inodesFree }) => inodesFree },
  { ...gauge("inodes_used", "Used inodes"), of: ({ inodes, inodesFree }) => inodes - inodesFree },
];

/** Pods may share a claim, but a series may appear only once. */
function formatVolumes({ podClaims }: KubeletMetricsInput): string {
  const byLabels = new Map(
    podClaims.flatMap(({ pod, claims }) =>
      claims.map(({ claim, usage }) => {
        const labels = { namespace: pod.metadata.namespace ?? "", persistentvolumeclaim: claim };
        return [formatLabels(labels), usage] as const;
      }),
    ),
  );
  return volumeFamilies
    .map(({ of, name, ...family }) =>
      formatMetricFamily(
        { ...family, name: `kubelet_volume_stats_${name}` },
        [...byLabels].map(([labels, usage]): MetricSample => ({ labels, value: of(usage) })),
      ),
    )
    .join("");
}
