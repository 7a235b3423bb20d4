/**
 * The reference implementation of the engine, which runs every plugin on every node. `agent plan` uses it to explain
 * decisions, and `test/scheduler` compares the engine against it. Pure.
 */
import { nodesWithFilesOf } from "../decision/kept-files.ts";
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import type { ScoredNode } from "../decision/decision.ts";
import {
  allNodesUnavailableMessage,
  noNodesMessage,
  fitErrorMessage,
  withPostFilterMessages,
} from "../decision/messages.ts";
import { tieBreakIndex } from "../decision/tie-break.ts";
import { findIdleResourceClaim } from "../devices/idle-claims.ts";
import { activePlugins, type Snapshot } from "../plugins/plugin.ts";
import type { PluginName } from "../configuration/profile.ts";
import type { Preemption } from "../preemption/preemption.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { PodInfo } from "../state/pod-template.ts";
import { createFilterRunner, type FilterRejection } from "./filters.ts";
import { preempt } from "./preempt.ts";

/** A `Decision` along with the results that led to it. */
export type SchedulingPlan =
  | {
      readonly type: "bind";
      readonly nodeName: string;
      /** Feasible nodes and their scores, in name order. */
      readonly candidates: readonly ScoredNode[];
      readonly refusals: readonly FilterRejection[];
    }
  | {
      readonly type: "unschedulable";
      readonly message: string;
      /** The message without the notes about preemption and claims. */
      readonly reason: string;
      readonly refusedBy: ReadonlySet<PluginName>;
      readonly refusals: readonly FilterRejection[];
      readonly preemption?: Preemption;
      readonly idleClaim?: ResourceClaim;
    }
  | { readonly type: "gated"; readonly message: string; readonly refusedBy: ReadonlySet<PluginName> };

export interface SchedulingPlanOptions {
  /** 32 random bits for breaking ties. */
  readonly seed: number;
}

export function planScheduling(pod: PodInfo, snapshot: Snapshot, options: SchedulingPlanOptions): SchedulingPlan {
  const active = activePlugins(snapshot);
  for (const { name, gate } of active) {
    const message = gate?.(pod);
    if (message !== undefined) return { type: "gated", message, refusedBy: new Set([name]) };
  }
  const { nodes } = snapshot.cluster;
  if (nodes.length === 0) {
    const refusedBy = new Set(active.map((each) => each.name));
    return { type: "unschedulable", message: noNodesMessage, reason: noNodesMessage, refusedBy, refusals: [] };
  }
  return snapshot.cluster.withoutNomination(pod, (nominated) => {
    const refuseEverywhere = (plugin: PluginName, reason: string) => {
      const refusals = nodes.map(({ name }) => ({ nodeName: name, plugin, reasons: [reason], isResolvable: false }));
      return refuse(pod, snapshot, {
        ...options,
        nominated,
        refusals,
        message: allNodesUnavailableMessage(nodes.length, reason),
      });
    };
    for (const { name, refuseAll } of active) {
      const reason = refuseAll?.(pod, snapshot);
      if (reason !== undefined) return refuseEverywhere(name, reason);
    }
    const { feasible, refusals } = filterNodes(pod, snapshot, nominated);
    const error = refusals.find(({ isError }) => isError);
    if (error) return refuseEverywhere(error.plugin, error.reasons[0]!);
    if (feasible.length === 0) {
      const message = fitErrorMessage(nodes.length, countReasons(refusals));
      return refuse(pod, snapshot, { ...options, nominated, refusals, message });
    }
    const candidates = scoreNodes(pod, snapshot, feasible);
    return { type: "bind", nodeName: choose(candidates, options.seed), candidates, refusals };
  });
}

function refuse(
  pod: PodInfo,
  snapshot: Snapshot,
  options: SchedulingPlanOptions & {
    readonly nominated: NodeInfo | undefined;
    readonly refusals: readonly FilterRejection[];
    readonly message: string;
  },
): SchedulingPlan {
  const { refusals, message } = options;
  const refusedBy = new Set(refusals.map((each) => each.plugin));
  const { notes, ...claim } = findIdleResourceClaim(pod, refusedBy, snapshot);
  const refused = { type: "unschedulable", reason: message, refusedBy, refusals, ...claim } as const;
  const result = snapshot.profile.filters.has("DefaultPreemption") ? preempt(pod, snapshot, options) : undefined;
  if (typeof result === "object") return { ...refused, message, preemption: result };
  return { ...refused, message: withPostFilterMessages(message, result === undefined ? notes : [...notes, result]) };
}

function filterNodes(pod: PodInfo, snapshot: Snapshot, nominated: NodeInfo | undefined) {
  const refusalBy = createFilterRunner(pod, snapshot);
  const narrowing = activePlugins(snapshot).flatMap(({ name, narrow }) => {
    const names = narrow?.(pod, snapshot);
    return names ? [{ plugin: name, names }] : [];
  });
  const refusalOf = (node: NodeInfo): FilterRejection | undefined => {
    const outside = narrowing.filter((each) => !each.names.has(node.name)).map((each) => each.plugin);
    if (outside.length === 0) return refusalBy(node);
    const reasons = [`node(s) didn't satisfy plugin(s) [${outside.join(" ")}]`];
    return { nodeName: node.name, plugin: outside[0]!, reasons, isResolvable: false };
  };
  // Regardless of scores, a pod goes to the node where it preempted others, or that has its files, if it fits.
  for (const node of [nominated, ...nodesWithFilesOf(pod, snapshot.cluster)])
    if (node?.node && !refusalOf(node)) return { feasible: [node], refusals: [] };
  const feasible: NodeInfo[] = [];
  const refusals: FilterRejection[] = [];
  for (const node of snapshot.cluster.nodes) {
    const refusal = refusalOf(node);
    if (refusal) refusals.push(refusal);
    else feasible.push(node);
  }
  return { feasible, refusals };
}

function scoreNodes(pod: PodInfo, snapshot: Snapshot, feasible: readonly NodeInfo[]): readonly ScoredNode[] {
  // One candidate needs no comparison.
  if (feasible.length === 1) return [{ nodeName: feasible[0]!.name, score: 0 }];
  const totals = feasible.map(() => 0);
  for (const { name, score } of snapshot.plugins) {
    const weight = snapshot.profile.weights.get(name) ?? 0;
    const prepared = weight > 0 ? score?.(pod, snapshot, feasible) : undefined;
    if (!prepared) continue;
    const raw = feasible.map(prepared.of);
    const scores = prepared.normalize?.(raw) ?? raw;
    for (const [index, each] of scores.entries()) totals[index]! += weight * each;
  }
  return feasible.map((node, index) => ({ nodeName: node.name, score: totals[index]! }));
}

function choose(candidates: readonly ScoredNode[], seed: number): string {
  const highest = candidates.reduce((most, { score }) => Math.max(most, score), Number.NEGATIVE_INFINITY);
  const best = candidates.filter(({ score }) => score === highest);
  return best[tieBreakIndex(best.length, seed)]!.nodeName;
}

function countReasons(refusals: readonly FilterRejection[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const reason of refusals.flatMap((each) => each.reasons)) counts.set(reason, (counts.get(reason) ?? 0) + 1);
  return counts;
}
