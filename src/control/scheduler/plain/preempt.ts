/** The reference implementation of DefaultPreemption, which computes the victims on every node. Pure. */
import {
  noVictimsMessage,
  preemptionNotHelpfulMessage,
  preemptionFailed,
  fitErrorMessage,
} from "../decision/messages.ts";
import type { Snapshot } from "../plugins/plugin.ts";
import {
  chooseVictims,
  comparePreemptions,
  pickBestPreemption,
  potentialVictims,
  preemptionIneligibleReason,
  type Preemption,
} from "../preemption/preemption.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { PodInfo } from "../state/pod-template.ts";
import { runFilterPlugins, type FilterRejection } from "./filters.ts";

export interface PreemptOptions {
  readonly refusals: readonly FilterRejection[];
  /** The pod's nominated node. */
  readonly nominated: NodeInfo | undefined;
  readonly seed: number;
}

/** Returns the best preemption, or a message that explains why preemption does not help. */
export function preempt(pod: PodInfo, snapshot: Snapshot, options: PreemptOptions): Preemption | string {
  const { refusals, nominated, seed } = options;
  const isResolvable = refusals.find((each) => each.nodeName === nominated?.name)?.isResolvable;
  const reason = preemptionIneligibleReason(pod, isResolvable ? nominated : undefined);
  if (reason !== undefined) return preemptionFailed(reason);
  const candidates: Preemption[] = [];
  const reasons = new Map<string, number>();
  for (const { nodeName, isResolvable } of refusals) {
    const result = isResolvable
      ? preemptOn(snapshot.cluster.node(nodeName)!, pod, snapshot)
      : [preemptionNotHelpfulMessage];
    if ("victims" in result) candidates.push(result);
    else for (const text of result) reasons.set(text, (reasons.get(text) ?? 0) + 1);
  }
  return pickBestPreemption(candidates, seed) ?? preemptionFailed(fitErrorMessage(refusals.length, reasons));
}

/** Returns one preemption for each node where it helps, the least harmful first. Extenders choose from them. */
export function preemptionCandidatesFor(pod: PodInfo, snapshot: Snapshot): readonly Preemption[] {
  const { cluster } = snapshot;
  return cluster.withoutNomination(pod, () => {
    const found = cluster.nodes.flatMap((node) => {
      if (!runFilterPlugins(pod, snapshot, node)?.isResolvable) return [];
      const result = preemptOn(node, pod, snapshot);
      return "victims" in result ? [result] : [];
    });
    return found.sort((a, b) => comparePreemptions(a, b, 0));
  });
}

function preemptOn(node: NodeInfo, pod: PodInfo, snapshot: Snapshot): Preemption | readonly string[] {
  const potential = potentialVictims(pod, node);
  if (potential.length === 0) return [noVictimsMessage];
  const refusalWithout = (victims: readonly PodInfo[]) =>
    snapshot.cluster.without(node, victims, () => runFilterPlugins(pod, snapshot, node));
  const refusal = refusalWithout(potential);
  if (refusal) return refusal.reasons;
  return chooseVictims(node, potential, (victims) => !refusalWithout(victims), snapshot.budgets);
}
