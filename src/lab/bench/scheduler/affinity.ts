/** Workloads with node affinity, pod affinity and pod anti-affinity. */
import type { PodAffinityTerm, PodSpec } from "#api/types/core.v1.ts";
import {
  initPodBatch,
  container,
  hostnameTopologyKey,
  inZone,
  measuredPodBatch,
  largeFirstNode,
  defaultBenchPod,
  type PodTemplate,
  podRequestingCpu,
  initAndMeasuredBatches,
  initPodsNamespace,
  workloadSize,
  measuredPodsNamespace,
  type SchedulerWorkload,
  zoneTopologyKey,
} from "./workload.ts";

const required = "requiredDuringSchedulingIgnoredDuringExecution";
const preferred = "preferredDuringSchedulingIgnoredDuringExecution";

type Among = Pick<PodAffinityTerm, "namespaces" | "namespaceSelector">;

const inBoth: Among = { namespaces: [initPodsNamespace, measuredPodsNamespace] };
const teamLabels = { team: "devops" };
const ofTeam: Among = { namespaceSelector: { matchLabels: teamLabels } };

const pods = (color: string, topologyKey: string, among: Among): PodAffinityTerm => ({
  labelSelector: { matchLabels: { color } },
  topologyKey,
  ...among,
});
const some = (podAffinityTerm: PodAffinityTerm) => [{ weight: 1, podAffinityTerm }];

const affine = (color: string, affinity: PodSpec["affinity"]) => podRequestingCpu("100m", { affinity }, { color });

const nearBlue = (among: Among) =>
  affine("blue", { podAffinity: { [required]: [pods("blue", zoneTopologyKey, among)] } });
const farFromGreen = (among: Among) =>
  affine("green", { podAntiAffinity: { [required]: [pods("green", hostnameTopologyKey, among)] } });
const ratherNearRed = (among: Among) =>
  affine("red", { podAffinity: { [preferred]: some(pods("red", hostnameTopologyKey, among)) } });
const ratherFarFrom = (color: string, among: Among) =>
  affine(color, { podAntiAffinity: { [preferred]: some(pods(color, hostnameTopologyKey, among)) } });

const inOneOfTwoZones = podRequestingCpu("100m", {
  affinity: {
    nodeAffinity: {
      [required]: {
        nodeSelectorTerms: [
          { matchExpressions: [{ key: zoneTopologyKey, operator: "In", values: ["zone1", "zone2"] }] },
        ],
      },
    },
  },
});

const namespacesOfTeam = 100;
const inManyNamespaces = (template: PodTemplate) => ({
  namespaceLabels: teamLabels,
  before: [initPodBatch(template, { namespace: "init-ns", namespaces: namespacesOfTeam })],
  measured: measuredPodBatch(template, { namespace: "measure-ns" }),
});

const labels = { app: "scheduler-perf" };
/** Each bound pod could satisfy the affinity of the pending ones, but their scheduling gates keep them pending. */
const gatedNearLike: PodTemplate = () => ({
  metadata: { labels },
  spec: {
    schedulingGates: [{ name: "example.com/wait" }],
    affinity: {
      podAffinity: { [required]: [{ labelSelector: { matchLabels: labels }, topologyKey: hostnameTopologyKey }] },
    },
    containers: [container()],
  },
});

export const affinityWorkloads: readonly SchedulerWorkload[] = [
  {
    name: "SchedulingNodeAffinity",
    size: workloadSize(5_000, 5_000, 10_000),
    floorPodsPerSecond: 220,
    node: inZone("zone1"),
    ...initAndMeasuredBatches(inOneOfTwoZones),
  },
  {
    name: "SchedulingPodAffinity",
    size: workloadSize(5_000, 5_000, 5_000),
    floorPodsPerSecond: 35,
    node: inZone("zone1"),
    ...initAndMeasuredBatches(nearBlue(inBoth)),
  },
  {
    name: "SchedulingPodAntiAffinity",
    size: workloadSize(5_000, 1_000, 2_000),
    floorPodsPerSecond: 60,
    ...initAndMeasuredBatches(farFromGreen(inBoth)),
  },
  {
    name: "SchedulingPodMatchingAntiAffinity",
    size: workloadSize(5_000, 1_000, 5_000),
    floorPodsPerSecond: 595,
    before: [initPodBatch(farFromGreen(inBoth))],
    measured: measuredPodBatch(podRequestingCpu("100m", {}, { color: "green" })),
  },
  {
    name: "SchedulingPreferredPodAffinity",
    size: workloadSize(5_000, 5_000, 5_000),
    floorPodsPerSecond: 90,
    ...initAndMeasuredBatches(ratherNearRed(inBoth)),
  },
  {
    name: "SchedulingPreferredPodAntiAffinity",
    size: workloadSize(5_000, 5_000, 5_000),
    floorPodsPerSecond: 90,
    ...initAndMeasuredBatches(ratherFarFrom("yellow", inBoth)),
  },
  {
    name: "MixedSchedulingBasePod",
    size: workloadSize(5_000, 10_000, 5_000),
    floorPodsPerSecond: 140,
    node: inZone("zone1"),
    before: [
      defaultBenchPod,
      nearBlue(inBoth),
      farFromGreen(inBoth),
      ratherNearRed(inBoth),
      ratherFarFrom("yellow", inBoth),
    ].map((template, index) => initPodBatch(template, { name: `before-${index}`, share: 5 })),
    measured: measuredPodBatch(defaultBenchPod),
  },
  {
    name: "SchedulingRequiredPodAntiAffinityWithNSSelector",
    size: workloadSize(6_000, 4_000, 2_000),
    floorPodsPerSecond: 24,
    ...inManyNamespaces(farFromGreen(ofTeam)),
  },
  {
    name: "SchedulingPreferredAntiAffinityWithNSSelector",
    size: workloadSize(5_000, 4_000, 2_000),
    floorPodsPerSecond: 55,
    ...inManyNamespaces(ratherFarFrom("green", ofTeam)),
  },
  {
    name: "SchedulingRequiredPodAffinityWithNSSelector",
    size: workloadSize(5_000, 5_000, 2_000),
    floorPodsPerSecond: 35,
    node: inZone("zone1"),
    ...inManyNamespaces(nearBlue(ofTeam)),
  },
  {
    name: "SchedulingPreferredAffinityWithNSSelector",
    size: workloadSize(5_000, 5_000, 5_000),
    floorPodsPerSecond: 90,
    ...inManyNamespaces(ratherNearRed(ofTeam)),
  },
  {
    name: "SchedulingGatedPodsWithPodAffinityImpactForThroughput",
    size: workloadSize(1, 10_000, 20_000),
    floorPodsPerSecond: 110,
    node: largeFirstNode,
    before: [initPodBatch(gatedNearLike, { name: "gated", staysPending: true })],
    measured: measuredPodBatch(() => ({ metadata: { labels }, spec: { containers: [container()] } })),
  },
];
