/**
 * What `agent plan` shows: why a pod does or does not fit on each node, and where pods of a manifest would go. Pure.
 */
import type { Selector } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { detailOf, nameOf } from "./details.ts";
import type { NodeInfo } from "../state/node-info.ts";
import { plan, type SchedulingPlan } from "../plain/plan.ts";
import { activePlugins, type Snapshot } from "../plugins/plugin.ts";
import type { PluginName } from "../configuration/profile.ts";
import type { PodInfo } from "../state/pod-template.ts";

export interface NodeExplanation {
  readonly node: string;
  /** `score` is absent if the pod does not fit. */
  readonly score?: number;
  /** `failures` holds the reasons of all plugins, not only of the first that refuses. */
  readonly failures: readonly FilterFailure[];
}

export interface FilterFailure {
  readonly plugin: PluginName;
  readonly reason: string;
  /** `detail` says what exactly is missing, if known. */
  readonly detail?: string;
}

export interface PodExplanation {
  readonly pod: string;
  readonly outcome: PlannedPod;
  /** Nodes where the pod fits, the best first; then the others, those with the fewest failures first. */
  readonly nodes: readonly NodeExplanation[];
}

/** A PlannedPod holds the node that the pod would get, or why it gets none. */
export interface PlannedPod {
  readonly node?: string;
  /** The Event and the pod's condition have the same message. */
  readonly message?: string;
  /** `reason` is the message without the notes about preemption and claims. */
  readonly reason?: string;
  /** `preempts` holds the `namespace/name` of the pods that would be preempted, and `preemptsOn` names their node. */
  readonly preempts?: readonly string[];
  readonly preemptsOn?: string;
}

/** Which of several equal nodes is shown does not matter. */
const seed = 0;

/** A pod that has a node already is explained as if it had none. */
export function explainPod(pod: Pod, snapshot: Snapshot): PodExplanation {
  const { cluster } = snapshot;
  cluster.deletePod(pod.metadata.uid ?? "");
  const info = cluster.podInfo(withoutNode(pod));
  const planned = plan(info, snapshot, { seed });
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
  return { pod: nameOf(pod), outcome: plannedPod(planned), nodes: nodes.sort(order) };
}

export interface PlannedPods {
  readonly pods: readonly Pod[];
  /** The selector is that of their workload, for the default topology spread. */
  readonly selector?: Selector;
}

/** Plans the pods one after the other. Each counts as placed for the next. */
export function planPods(
  { pods, selector }: PlannedPods,
  snapshot: Snapshot,
): readonly (PlannedPod & { readonly pod: string })[] {
  const { cluster } = snapshot;
  const context = selector ? { ...snapshot, spreadSelector: () => selector } : snapshot;
  return pods.map((pod) => {
    const info = cluster.podInfo(pod);
    const planned = plan(info, context, { seed });
    const node = planned.type === "bind" ? planned.nodeName : undefined;
    if (planned.type === "unschedulable" && planned.preemption) {
      for (const { uid } of planned.preemption.victims) cluster.deletePod(uid);
      cluster.assume(info, planned.preemption.nodeName);
    }
    if (node) cluster.assume(info, node);
    return { pod: nameOf(pod), ...plannedPod(planned) };
  });
}

function plannedPod(planned: SchedulingPlan): PlannedPod {
  if (planned.type === "bind") return { node: planned.nodeName };
  const { message } = planned;
  if (planned.type === "gated") return { message, reason: message };
  const { reason, preemption } = planned;
  if (!preemption) return { message, reason };
  const { nodeName, victims } = preemption;
  return { message, reason, preempts: victims.map((each) => nameOf(each.pod)), preemptsOn: nodeName };
}

function failuresAt(info: PodInfo, node: NodeInfo, snapshot: Snapshot): readonly FilterFailure[] {
  return activePlugins(snapshot).flatMap(({ name: plugin, gate, refuseAll, filter }) => {
    // `PodExplanation.outcome` has the reasons that hold for all nodes.
    if ((gate?.(info) ?? refuseAll?.(info, snapshot)) !== undefined) return [];
    const reasons = filter?.(info, snapshot)?.(node)?.reasons ?? [];
    return reasons.map((reason): FilterFailure => {
      const detail = detailOf(plugin, { info, node, reason, snapshot });
      return detail === undefined ? { plugin, reason } : { plugin, reason, detail };
    });
  });
}

function withoutNode(pod: Pod): Pod {
  const { nodeName: _, ...spec } = pod.spec ?? { containers: [] };
  return { ...pod, spec };
}
