/**
 * A scheduling profile: the enabled plugins with their weights and arguments. Names and defaults follow
 * KubeSchedulerConfiguration (kubescheduler.config.k8s.io/v1).
 */
import type { NodeAffinity, TopologySpreadConstraint } from "#api/types/core.v1.ts";

export interface WeightedResource {
  readonly name: string;
  readonly weight: number;
}

export interface UtilizationShapePoint {
  /** In percent. */
  readonly utilization: number;
  /** From 0 to 10. */
  readonly score: number;
}

export interface ScoringStrategy {
  readonly type: "LeastAllocated" | "MostAllocated" | "RequestedToCapacityRatio";
  readonly resources: readonly WeightedResource[];
  readonly requestedToCapacityRatio?: { readonly shape: readonly UtilizationShapePoint[] };
}

export interface SchedulerProfile {
  readonly schedulerName: string;
  /**
   * The search stops once this percentage of the nodes is found feasible. If unset, 0 or 100, all nodes are searched.
   */
  readonly percentageOfNodesToScore?: number;
  /** Plugins that may reject a node or pod. */
  readonly filters: ReadonlySet<PluginName>;
  /** Score plugins and their weights. */
  readonly weights: ReadonlyMap<PluginName, number>;
  readonly volumeBinding: { readonly shape: readonly UtilizationShapePoint[] };
  readonly nodeResourcesFit: {
    readonly ignoredResources: readonly string[];
    /** Resource name prefixes, up to the slash. */
    readonly ignoredResourceGroups: readonly string[];
    readonly scoringStrategy: ScoringStrategy;
  };
  readonly nodeResourcesBalancedAllocation: { readonly resources: readonly WeightedResource[] };
  /** `addedAffinity` applies to every pod. */
  readonly nodeAffinity: { readonly addedAffinity?: NodeAffinity };
  readonly interPodAffinity: {
    readonly hardPodAffinityWeight: number;
    readonly ignorePreferredTermsOfExistingPods: boolean;
  };
  readonly podTopologySpread: {
    readonly defaultingType: "System" | "List";
    /** Applied to pods that belong to a Service or workload and have no constraints of their own. */
    readonly defaultConstraints: readonly TopologySpreadConstraint[];
  };
}

export type PluginName = string;
