/**
 * The scheduling plugin interface. A plugin's functions inspect the whole cluster for every pod and explain why a node
 * does not fit. They have no side effects.
 */
import type { DeviceLister } from "../devices/claims.ts";
import type { PdbLister } from "../preemption/preemption.ts";
import type { SchedulerProfile, PluginName } from "../configuration/profile.ts";
import type { ClusterEventType, ClusterState } from "../state/cluster-state.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { PodInfo } from "../state/pod-template.ts";
import type { NamespaceLabels } from "../state/parsed-affinity-terms.ts";
import type { StorageLister } from "../storage/claims.ts";
import type { SpreadSelector } from "./spread-constraints.ts";

/** Lookups for objects other than nodes and pods. */
export interface Listers {
  readonly namespaceLabels: NamespaceLabels;
  readonly spreadSelector: SpreadSelector;
  readonly budgets: PdbLister;
  readonly storage: StorageLister;
  readonly devices: DeviceLister;
}

export interface Snapshot extends Listers {
  readonly cluster: ClusterState;
  /** All plugins, in filter order. */
  readonly plugins: readonly Plugin[];
  /** Determines which plugins are enabled. */
  readonly profile: SchedulerProfile;
}

/** Returns the plugins that may reject pods or nodes in this profile. */
export function activePlugins({ plugins, profile }: Snapshot): readonly Plugin[] {
  return plugins.filter((each) => profile.filters.has(each.name));
}

export interface Plugin {
  /** Used in configuration and messages. Matches upstream's name if upstream has the plugin. */
  readonly name: PluginName;
  /** Events that trigger a retry of pods that this plugin rejected. */
  readonly events: readonly ClusterEventType[];
  /**
   * The result for a node depends only on that node and its pods. An event on a node then requeues a rejected pod only
   * if it now fits there.
   */
  readonly dependsOnNodeOnly?: boolean;
  /** The score weight in the default profile. Defaults to 1. */
  readonly weight?: number;
  /** Returns a reason not to attempt scheduling the pod at all. */
  readonly gate?: (pod: PodInfo) => string | undefined;
  /** Returns a reason why no node fits. */
  readonly refuseAll?: (pod: PodInfo, snapshot: Snapshot) => string | undefined;
  /** Returns the names of the only nodes that can fit, if the pod names them. */
  readonly narrow?: (pod: PodInfo, snapshot: Snapshot) => ReadonlySet<string> | undefined;
  /** Prepares a filter for one pod. Returns undefined if every node fits. */
  readonly filter?: (pod: PodInfo, snapshot: Snapshot) => Filter | undefined;
  /**
   * Prepares scores of one pod for the nodes that passed all filters. Returns undefined if all nodes score the same.
   */
  readonly score?: (pod: PodInfo, snapshot: Snapshot, feasible: readonly NodeInfo[]) => Score | undefined;
  /**
   * If unset, the engine runs this plugin for every pod and node, which is always correct but slow in large clusters.
   */
  readonly engine?: EngineSupport;
}

/**
 * Tells the engine how to avoid running a plugin for every pod and node. A function without an entry here is always
 * run. `test/scheduler` checks that the engine agrees with the plugins.
 */
export interface EngineSupport {
  /**
   * - `perNode`: the result depends only on the Node object and the pod's node selector, node affinity and tolerations.
   *   The engine runs the filter once for all pods that have the same values in those fields, and again when the node
   *   changes.
   * - `volumes`: the engine runs the filter only for pods with volumes or devices.
   * - `devices`: like `volumes`, but the filter runs after the other filters, and once for all pods with identical
   *   claims.
   * - `computed`: the engine has its own implementation.
   */
  readonly filter?: "perNode" | "volumes" | "devices" | "computed";
  /** With `volumes`, the engine runs the score only for pods with PVCs. */
  readonly score?: "volumes" | "computed";
}

/** Returns the reason that the node does not fit, or undefined if it does. */
export type Filter = (node: NodeInfo) => FilterStatus | undefined;

export interface FilterStatus {
  readonly reasons: readonly string[];
  /** Whether removing other pods could make the node fit. */
  readonly isResolvable: boolean;
  /** An error keeps the pod off all nodes. The engine checks for errors only in `devices` filters. */
  readonly isError?: boolean;
}

export interface Score {
  /** Returns an integer. */
  readonly of: (node: NodeInfo) => number;
  /** Maps the raw scores of the feasible nodes to 0…100. If absent, they are in that range already. */
  readonly normalize?: (scores: readonly number[]) => readonly number[];
}

export const nodeScoreMax = 100;

/** Scales the scores so that the highest becomes 100. With `reverse`, the highest becomes 0. */
export function normalizeScores(scores: readonly number[], reverse = false): readonly number[] {
  const highest = Math.max(0, ...scores);
  if (highest === 0) return scores.map(() => (reverse ? nodeScoreMax : 0));
  return scores.map((each) => {
    const share = Math.floor((nodeScoreMax * each) / highest);
    return reverse ? nodeScoreMax - share : share;
  });
}
