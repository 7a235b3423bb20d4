/**
 * What a scheduling plugin is. Its functions read the whole cluster anew for every pod and say in words why a node does
 * not fit. They change nothing.
 */
import type { DeviceLister } from "../devices/claims.ts";
import type { Budgets } from "../preemption/preemption.ts";
import type { Profile, PluginName } from "../configuration/profile.ts";
import type { ClusterEventType, ClusterState } from "../state/cluster-state.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { PodInfo } from "../state/pod-template.ts";
import type { NamespaceLabels } from "../state/pod-terms.ts";
import type { StorageLister } from "../storage/claims.ts";
import type { SpreadSelector } from "./spread-constraints.ts";

/** `Listers` holds objects other than nodes and pods. */
export interface Listers {
  readonly namespaceLabels: NamespaceLabels;
  readonly spreadSelector: SpreadSelector;
  readonly budgets: Budgets;
  readonly storage: StorageLister;
  readonly devices: DeviceLister;
}

export interface Snapshot extends Listers {
  readonly cluster: ClusterState;
  /** `plugins` holds all plugins, in the order in which filters are asked. */
  readonly plugins: readonly Plugin[];
  /** Says which plugins take part. */
  readonly profile: Profile;
}

/** Returns the plugins that may refuse pods or nodes in this profile. */
export function activePlugins({ plugins, profile }: Snapshot): readonly Plugin[] {
  return plugins.filter((each) => profile.filters.has(each.name));
}

export interface Plugin {
  /** `name` is upstream's name, where upstream has the plugin. Configuration and messages use it. */
  readonly name: PluginName;
  /** `events` holds the events after which a pod that this plugin refused is tried again. */
  readonly events: readonly ClusterEventType[];
  /**
   * The answer about a node depends on that node and its pods only. An event on one node then wakes a refused pod only
   * if the pod fits there now.
   */
  readonly dependsOnNodeOnly?: boolean;
  /** `weight` is that of the score in the default profile. The default is 1. */
  readonly weight?: number;
  /** A reason why the pod is not tried at all. */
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
   * If `engine` is absent, the engine asks this plugin about each node for each pod, which is always right, but slow in
   * large clusters.
   */
  readonly engine?: EngineSupport;
}

/**
 * An EngineSupport says how the engine gets a plugin's answers faster than by asking for each pod and node. A function
 * that is not named here is asked. `test/scheduler` compares the engine with the plugins.
 */
export interface EngineSupport {
  /**
   * - `perNode`: the answer depends on the Node object and on the pod's node selector, node affinity and tolerations
   *   only. The engine asks once for all pods that have these in common, and again when the node changes.
   * - `volumes`: the engine asks for pods that have volumes or devices only.
   * - `devices`: the same, after all other filters, and once for all pods whose claims ask for the same.
   * - `computed`: the engine has an implementation of its own.
   */
  readonly filter?: "perNode" | "volumes" | "devices" | "computed";
  /** With `volumes`, the engine asks for pods that have claims only. */
  readonly score?: "volumes" | "computed";
}

/** A Filter says why the node does not fit, or returns undefined if it does. */
export type Filter = (node: NodeInfo) => FilterStatus | undefined;

export interface FilterStatus {
  readonly reasons: readonly string[];
  /** `isResolvable` says whether the node could fit after other pods have left it. */
  readonly isResolvable: boolean;
  /**
   * An error keeps the pod off all nodes (decision 0121). The engine looks for errors only in the filters of `devices`.
   */
  readonly isError?: boolean;
}

export interface Score {
  /** Returns a whole number. */
  readonly of: (node: NodeInfo) => number;
  /** Maps the raw scores of the feasible nodes to 0…100. If absent, they are in that range already. */
  readonly normalize?: (scores: readonly number[]) => readonly number[];
}

export const scoreMax = 100;

/** The highest score becomes 100, the others follow in proportion; `reverse` makes the highest 0. */
export function proportional(scores: readonly number[], reverse = false): readonly number[] {
  const highest = Math.max(0, ...scores);
  if (highest === 0) return scores.map(() => (reverse ? scoreMax : 0));
  return scores.map((each) => {
    const share = Math.floor((scoreMax * each) / highest);
    return reverse ? scoreMax - share : share;
  });
}
