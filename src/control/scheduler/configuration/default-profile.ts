/** The default profile: all plugins, with upstream's defaults. */
import type { TopologySpreadConstraint } from "#api/types/core.v1.ts";
import { schedulerPlugins } from "../plugins/index.ts";
import type { WeightedResource, SchedulerProfile } from "./profile.ts";

const cpuAndMemory: readonly WeightedResource[] = [
  { name: "cpu", weight: 1 },
  { name: "memory", weight: 1 },
];

const systemConstraints: readonly TopologySpreadConstraint[] = [
  { topologyKey: "kubernetes.io/hostname", whenUnsatisfiable: "ScheduleAnyway", maxSkew: 3 },
  { topologyKey: "topology.kubernetes.io/zone", whenUnsatisfiable: "ScheduleAnyway", maxSkew: 5 },
];

export const defaultProfile: SchedulerProfile = {
  schedulerName: "default-scheduler",
  // Score-only plugins never reject a node.
  filters: new Set(schedulerPlugins.filter((each) => each.filter || !each.score).map((each) => each.name)),
  weights: new Map(schedulerPlugins.filter((each) => each.score).map((each) => [each.name, each.weight ?? 1])),
  nodeResourcesFit: {
    ignoredResources: [],
    ignoredResourceGroups: [],
    scoringStrategy: { type: "LeastAllocated", resources: cpuAndMemory },
  },
  nodeResourcesBalancedAllocation: { resources: cpuAndMemory },
  volumeBinding: {
    shape: [
      { utilization: 0, score: 10 },
      { utilization: 100, score: 0 },
    ],
  },
  nodeAffinity: {},
  interPodAffinity: { hardPodAffinityWeight: 1, ignorePreferredTermsOfExistingPods: false },
  podTopologySpread: { defaultingType: "System", defaultConstraints: systemConstraints },
};
