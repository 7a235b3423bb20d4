/**
 * A profile: the plugins that take part, with their weights and arguments. Names and defaults are those of
 * KubeSchedulerConfiguration (kubescheduler.config.k8s.io/v1).
 */
import type { NodeAffinity, TopologySpreadConstraint } from "../../../api/types/core.v1.ts";
import { plugins } from "../plugins/index.ts";
import type { PluginName } from "../plugins/plugin.ts";

export interface WeightedResource {
  readonly name: string;
  readonly weight: number;
}

export interface ShapePoint {
  /** Per cent. */
  readonly utilization: number;
  /** 0 to 10. */
  readonly score: number;
}

export interface ScoringStrategy {
  readonly type: "LeastAllocated" | "MostAllocated" | "RequestedToCapacityRatio";
  readonly resources: readonly WeightedResource[];
  readonly requestedToCapacityRatio?: { readonly shape: readonly ShapePoint[] };
}

export interface Profile {
  readonly schedulerName: string;
  /** The search ends when this percentage of the nodes fits. Absent, 0 or 100: all nodes are searched. */
  readonly percentageOfNodesToScore?: number;
  /** Plugins that may refuse a node or a pod. */
  readonly filters: ReadonlySet<PluginName>;
  /** Plugins that score, with their weights. */
  readonly weights: ReadonlyMap<PluginName, number>;
  readonly volumeBinding: { readonly shape: readonly ShapePoint[] };
  readonly nodeResourcesFit: {
    readonly ignoredResources: readonly string[];
    /** Names of resources up to the slash. */
    readonly ignoredResourceGroups: readonly string[];
    readonly scoringStrategy: ScoringStrategy;
  };
  readonly nodeResourcesBalancedAllocation: { readonly resources: readonly WeightedResource[] };
  /** Is added to the affinity of all pods. */
  readonly nodeAffinity: { readonly addedAffinity?: NodeAffinity };
  readonly interPodAffinity: {
    readonly hardPodAffinityWeight: number;
    readonly ignorePreferredTermsOfExistingPods: boolean;
  };
  readonly podTopologySpread: {
    readonly defaultingType: "System" | "List";
    /** For pods without constraints that belong to a Service or a workload. */
    readonly defaultConstraints: readonly TopologySpreadConstraint[];
  };
}

const cpuAndMemory: readonly WeightedResource[] = [
  { name: "cpu", weight: 1 },
  { name: "memory", weight: 1 },
];

const systemConstraints: readonly TopologySpreadConstraint[] = [
  { topologyKey: "kubernetes.io/hostname", whenUnsatisfiable: "ScheduleAnyway", maxSkew: 3 },
  { topologyKey: "topology.kubernetes.io/zone", whenUnsatisfiable: "ScheduleAnyway", maxSkew: 5 },
];

export const defaultProfile: Profile = {
  schedulerName: "default-scheduler",
  // A plugin that has only a score refuses nothing.
  filters: new Set(plugins.filter((each) => each.filter || !each.score).map((each) => each.name)),
  weights: new Map(plugins.filter((each) => each.score).map((each) => [each.name, each.weight ?? 1])),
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
