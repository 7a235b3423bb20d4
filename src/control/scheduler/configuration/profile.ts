/**
 * A profile: the plugins that take part, with their weights and arguments. Names and defaults are those of
 * KubeSchedulerConfiguration (kubescheduler.config.k8s.io/v1).
 */
import type { NodeAffinity, TopologySpreadConstraint } from "#api/types/core.v1.ts";

export interface WeightedResource {
  readonly name: string;
  readonly weight: number;
}

export interface ShapePoint {
  /** The unit is per cent. */
  readonly utilization: number;
  /** A score is between 0 and 10. */
  readonly score: number;
}

export interface ScoringStrategy {
  readonly type: "LeastAllocated" | "MostAllocated" | "RequestedToCapacityRatio";
  readonly resources: readonly WeightedResource[];
  readonly requestedToCapacityRatio?: { readonly shape: readonly ShapePoint[] };
}

export interface Profile {
  readonly schedulerName: string;
  /** The search ends when this percentage of the nodes fits. If it is absent, 0 or 100, all nodes are searched. */
  readonly percentageOfNodesToScore?: number;
  /** `filters` holds the plugins that may refuse a node or a pod. */
  readonly filters: ReadonlySet<PluginName>;
  /** `weights` holds the plugins that score, with their weights. */
  readonly weights: ReadonlyMap<PluginName, number>;
  readonly volumeBinding: { readonly shape: readonly ShapePoint[] };
  readonly nodeResourcesFit: {
    readonly ignoredResources: readonly string[];
    /** `ignoredResourceGroups` holds the names of resources up to the slash. */
    readonly ignoredResourceGroups: readonly string[];
    readonly scoringStrategy: ScoringStrategy;
  };
  readonly nodeResourcesBalancedAllocation: { readonly resources: readonly WeightedResource[] };
  /** `addedAffinity` is added to the affinity of all pods. */
  readonly nodeAffinity: { readonly addedAffinity?: NodeAffinity };
  readonly interPodAffinity: {
    readonly hardPodAffinityWeight: number;
    readonly ignorePreferredTermsOfExistingPods: boolean;
  };
  readonly podTopologySpread: {
    readonly defaultingType: "System" | "List";
    /** These constraints apply to pods that have none and belong to a Service or a workload. */
    readonly defaultConstraints: readonly TopologySpreadConstraint[];
  };
}

export type PluginName = string;
