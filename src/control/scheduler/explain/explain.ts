/**
 * Computes the output of `agent plan`: why a pod does or does not fit on each node, and where a manifest's pods would
 * be placed. Pure.
 */
import type { Selector } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { filterFailureDetail, podDisplayName } from "./details.ts";
import type { NodeInfo } from "../state/node-info.ts";
import { planScheduling, type SchedulingPlan } from "../plain/plan.ts";
import { activePlugins, type Snapshot } from "../plugins/plugin.ts";
import type { PluginName } from "../configuration/profile.ts";
import type { PodInfo } from "../state/pod-template.ts";

export interface NodeExplanation {
  readonly node: string;
  /** Unset if the pod does not fit. */
  readonly score?: number;
  /** Reasons from all plugins, not only the first to reject the node. */
  readonly failures: readonly FilterFailure[];
}

export interface FilterFailure {
  readonly plugin: PluginName;
  readonly reason: string;
  /** What exactly is missing, if known. */
  readonly detail?: string;
}

export interface PodExplanation {
  readonly pod: string;
  readonly outcome: PlannedPod;
  /** Feasible nodes, best first, followed by the other nodes, fewest failures first. */
  readonly nodes: readonly NodeExplanation[];
}

/** The node that the pod would be placed on, or the reason that there is none. */
export interface PlannedPod {
  readonly node?: string;
  /** The message that the pod's Event and condition would have. */
  readonly message?: string;
  /** The message without the notes about preemption and claims. */
  readonly reason?: string;
  /** The `namespace/name` of each pod that would be preempted. `preemptsOn` is their node. */
  readonly preempts?: readonly string[];
  readonly preemptsOn?: string;
}

/** A fixed seed is fine, because it does not matter which of several tied nodes is shown. */
const seed = 0;

/** An already scheduled pod is explained as if it were pending. */
export function explainPod(pod: Pod, snapshot: Snapshot): PodExplanation {
  const { cluster } = snapshot;
  cluster.deletePod(pod.metadata.uid ?? "");
  const info = cluster.podInfo(withoutNode(pod));
  const planned = planScheduling(info, snapshot, { seed });
  const scores = new Map(
    planned.type === "bind" ? planned.candidates.map((each) => [each.nodeName, each.score] as const) : [],
  );
  const nodes = cluster.nodes.map((node): NodeExplanation => {
    const score = scores.get(node.name);
    return score === undefined
      ? { node: node.name, failures: failuresAt(info, node, snapshot) }
      : { node: node.name, score, failures: [] };
  });
  const order = (a: NodeExplanation, b: NodeExplanation) =>
    (b.score ?? -1) - (a.score ?? -1) || a.failures.length - b.failures.length || (a.node < b.node ? -1 : 1);
  return { pod: podDisplayName(pod), outcome: plannedPod(planned), nodes: nodes.sort(order) };
}

export interface PlannedPods {
  readonly pods: readonly Pod[];
  /** The workload's selector, for default topology spread constraints. */
  readonly selector?: Selector;
}

/** Plans the pods in order, treating each as placed when planning the next. */
export function planPods(
  { pods, selector }: PlannedPods,
  snapshot: Snapshot,
): readonly (PlannedPod & { readonly pod: string })[] {
  const { cluster } = snapshot;
  const context = selector ? { ...snapshot, spreadSelector: () => selector } : snapshot;
  return pods.map((pod) => {
    const info = cluster.podInfo(pod);
    const planned = planScheduling(info, context, { seed });
    const node = planned.type === "bind" ? planned.nodeName : undefined;
    if (planned.type === "unschedulable" && planned.preemption) {
      for (const { uid } of planned.preemption.victims) cluster.deletePod(uid);
      cluster.assume(info, planned.preemption.nodeName);
    }
    if (node) cluster.assume(info, node);
    return { pod: podDisplayName(pod), ...plannedPod(planned) };
  });
}

function plannedPod(planned: SchedulingPlan): PlannedPod {
  if (planned.type === "bind") return { node: planned.nodeName };
  const { message } = planned;
  if (planned.type === "gated") return { message, reason: message };
  const { reason, preemption } = planned;
  if (!preemption) return { message, reason };
  const { nodeName, victims } = preemption;
  return { message, reason, preempts: victims.map((each) => podDisplayName(each.pod)), preemptsOn: nodeName };
}

function failuresAt(info: PodInfo, node: NodeInfo, snapshot: Snapshot): readonly FilterFailure[] {
  return activePlugins(snapshot).flatMap(({ name: plugin, gate, refuseAll, filter }) => {
    // Reasons that apply to all nodes are reported in `PodExplanation.outcome`.
    if ((gate?.(info) ?? refuseAll?.(info, snapshot)) !== undefined) return [];
    const reasons = filter?.(info, snapshot)?.(node)?.reasons ?? [];
    return reasons.map((reason): FilterFailure => {
      const detail = filterFailureDetail(plugin, { info, node, reason, snapshot });
      return detail === undefined ? { plugin, reason } : { plugin, reason, detail };
    });
  });
}

function withoutNode(pod: Pod): Pod {
  const { nodeName: _, ...spec } = pod.spec ?? { containers: [] };
  return { ...pod, spec };
}
