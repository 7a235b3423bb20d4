/** Workloads with topology spread constraints. */
import type { TopologySpreadConstraint } from "#api/types/core.v1.ts";
import {
  initPodBatch,
  container,
  hostnameTopologyKey,
  inZone,
  measuredPodBatch,
  defaultBenchPod,
  podRequestingCpu,
  workloadSize,
  type SchedulerWorkload,
  zoneTopologyKey,
} from "./workload.ts";

const spread = (labels: Record<string, string>, constraint: TopologySpreadConstraint) =>
  podRequestingCpu(
    "100m",
    { topologySpreadConstraints: [{ labelSelector: { matchLabels: labels }, ...constraint }] },
    labels,
  );

const overZones = (whenUnsatisfiable: TopologySpreadConstraint["whenUnsatisfiable"]) =>
  spread({ color: "blue" }, { maxSkew: 5, topologyKey: zoneTopologyKey, whenUnsatisfiable });

const overNodes = spread(
  { foo: "bar" },
  {
    maxSkew: 1,
    topologyKey: hostnameTopologyKey,
    whenUnsatisfiable: "DoNotSchedule",
    nodeAffinityPolicy: "Honor",
    nodeTaintsPolicy: "Honor",
  },
);

const threeZones = inZone("moon-1", "moon-2", "moon-3");
const labels = { app: "scheduler-perf" };

export const spreadingWorkloads: readonly SchedulerWorkload[] = [
  {
    name: "TopologySpreading",
    size: workloadSize(5_000, 5_000, 5_000),
    floorPodsPerSecond: 460,
    node: threeZones,
    before: [initPodBatch(defaultBenchPod)],
    measured: measuredPodBatch(overZones("DoNotSchedule")),
  },
  {
    name: "PreferredTopologySpreading",
    size: workloadSize(5_000, 5_000, 5_000),
    floorPodsPerSecond: 340,
    node: threeZones,
    before: [initPodBatch(defaultBenchPod)],
    measured: measuredPodBatch(overZones("ScheduleAnyway")),
  },
  {
    // The pods have no spread constraints of their own, so the default constraints apply, with the selector of the
    // pods' Service.
    name: "DefaultTopologySpreading",
    size: workloadSize(5_000, 5_000, 50_000),
    floorPodsPerSecond: 160,
    node: threeZones,
    service: { selector: labels, ports: [{ protocol: "TCP", port: 80, targetPort: 8_000 }] },
    before: [initPodBatch(defaultBenchPod)],
    measured: measuredPodBatch(() => ({ metadata: { labels }, spec: { containers: [container()] } })),
  },
  {
    name: "SchedulingWithNodeInclusionPolicy",
    size: workloadSize(5_000, 0, 4_000),
    floorPodsPerSecond: 270,
    // Every fifth node has a taint and stays empty. If topology spread counted those nodes, their zero pods would make
    // the skew block all other nodes.
    node: (index) => (index % 5 === 0 ? { taints: [{ key: "foo", effect: "NoSchedule" }] } : {}),
    measured: measuredPodBatch(overNodes),
  },
];
