/**
 * DefaultPreemption's rules: which pods to evict from a node so that a higher-priority pod fits, and on which node that
 * does the least harm. The caller tests whether the pod fits. Pure.
 */
import { findCondition, cachedSelectorOf, selectorMatches } from "#api/index.ts";
import type { PodDisruptionBudget } from "#api/types/policy.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { hashName, tieBreakRank } from "../decision/tie-break.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { PodInfo } from "../state/pod-template.ts";

export interface Preemption {
  readonly nodeName: string;
  /** The hash of the node's name breaks ties. */
  readonly nodeHash: number;
  /** The most important victims come first. */
  readonly victims: readonly PodInfo[];
  readonly harm: Harm;
}

/**
 * The cost of a preemption, compared lexicographically, where lower is better: the number of victims protected by a
 * disruption budget, the highest victim priority, the sum of victim priorities, the number of victims, and the negated
 * start time of the most important victim.
 */
type Harm = readonly number[];

export const preemptionCriteriaCount = 5;

export type PdbLister = (namespace: string) => Iterable<PodDisruptionBudget>;

/** Returns the reason that the pod may not preempt, in upstream's wording, or undefined if it may. */
export function preemptionIneligibleReason(
  { pod, template }: PodInfo,
  nominated: NodeInfo | undefined,
): string | undefined {
  if (pod.spec?.preemptionPolicy === "Never") return "not eligible due to preemptionPolicy=Never.";
  for (const other of nominated?.pods ?? []) {
    if (other.template.priority < template.priority && isBeingPreempted(other)) {
      return "not eligible due to a terminating pod on the nominated node.";
    }
  }
  return undefined;
}

function isBeingPreempted({ pod, template }: PodInfo): boolean {
  const target = findCondition(pod.status?.conditions, "DisruptionTarget");
  return template.isTerminating && target?.status === "True" && target.reason === "PreemptionByScheduler";
}

/**
 * Reports whether victims preempted for any of these pods are still terminating. Until they are gone, nothing else is
 * preempted and the capacity stays reserved.
 */
export function isWaitingForVictims(pods: readonly PodInfo[], cluster: ClusterState): boolean {
  return pods.some((each) => {
    const nominated = cluster.nominatedNode(each.uid);
    return nominated !== undefined && preemptionIneligibleReason(each, nominated) !== undefined;
  });
}

/** Returns the pods of a lower priority, the most important first. */
export function potentialVictims({ template }: PodInfo, node: NodeInfo): readonly PodInfo[] {
  const below = node.pods.filter((each) => each.template.priority < template.priority);
  return below.sort(compareImportance);
}

/**
 * Chooses as few victims as possible, given that the pod fits once all `potential` victims are removed. Spares pods
 * protected by a disruption budget first, then the others, each in order of importance.
 */
export function chooseVictims(
  { name }: NodeInfo,
  potential: readonly PodInfo[],
  fitsWithout: (victims: readonly PodInfo[]) => boolean,
  budgets: PdbLister,
): Preemption {
  const [violating, others] = splitByBudgets(potential, budgets);
  let victims = new Set(potential);
  let violations = 0;
  for (const candidate of [...violating, ...others]) {
    const fewer = new Set(victims);
    fewer.delete(candidate);
    if (fitsWithout([...fewer])) victims = fewer;
    else if (violating.includes(candidate)) violations += 1;
  }
  return preemptionOf(name, [...victims], violations);
}

/** `violations` counts the victims that a disruption budget protects. */
export function preemptionOf(nodeName: string, victims: readonly PodInfo[], violations: number): Preemption {
  return { nodeName, nodeHash: hashName(nodeName), victims, harm: harmOf(victims, violations) };
}

function splitByBudgets(
  pods: readonly PodInfo[],
  budgets: PdbLister,
): readonly [readonly PodInfo[], readonly PodInfo[]] {
  const left = new Map<PodDisruptionBudget, number>();
  const violating: PodInfo[] = [];
  const others: PodInfo[] = [];
  for (const info of pods) {
    let isViolated = false;
    for (const budget of budgets(info.template.namespace)) {
      if (!pdbCoversPod(budget, info)) continue;
      const allowed = (left.get(budget) ?? budget.status?.disruptionsAllowed ?? 0) - 1;
      left.set(budget, allowed);
      if (allowed < 0) isViolated = true;
    }
    (isViolated ? violating : others).push(info);
  }
  return [violating, others];
}

/**
 * Reports whether the disruption budget protects the pod from preemption. As upstream, a budget without a selector
 * covers no pod here. Pods in `disruptedPods` are not covered either, because the budget has already been charged for
 * them.
 */
export function pdbCoversPod({ spec, status }: PodDisruptionBudget, { pod, template }: PodInfo): boolean {
  const selector = cachedSelectorOf(spec?.selector);
  if (selector.length === 0 || Object.keys(template.labels ?? {}).length === 0) return false;
  return (
    selectorMatches(selector, template.labels) && getKey(status?.disruptedPods, pod.metadata.name ?? "") === undefined
  );
}

/** Returns the preemption that does least harm; the seed chooses among equals. */
export function pickBestPreemption(candidates: Iterable<Preemption>, seed: number): Preemption | undefined {
  let best: Preemption | undefined;
  for (const each of candidates) if (!best || comparePreemptions(each, best, seed) < 0) best = each;
  return best;
}

/** Makes priorities non-negative, so that an additional victim never lowers the sum. */
const priorityOffset = 2 ** 31;

function harmOf(victims: readonly PodInfo[], violations: number): Harm {
  const [first] = victims;
  const sum = victims.reduce((total, each) => total + each.template.priority + priorityOffset, 0);
  return [violations, first?.template.priority ?? 0, sum, victims.length, first ? -startedMs(first) : 0];
}

export function comparePreemptions(a: Preemption, b: Preemption, seed: number): number {
  for (let part = 0; part < preemptionCriteriaCount; part++) {
    const difference = a.harm[part]! - b.harm[part]!;
    if (difference !== 0) return difference;
  }
  const rank = (of: Preemption) => tieBreakRank(of.nodeHash, seed);
  return rank(a) - rank(b) || (a.nodeName < b.nodeName ? -1 : 1);
}

/** Orders by higher priority, then by earlier start time. */
function compareImportance(a: PodInfo, b: PodInfo): number {
  const byPriority = b.template.priority - a.template.priority;
  if (byPriority !== 0) return byPriority;
  return startedMs(a) - startedMs(b) || (a.uid < b.uid ? -1 : 1);
}

/** A pod that has not started counts as the youngest. */
function startedMs({ pod }: PodInfo): number {
  const started = pod.status?.startTime;
  return started === undefined ? Number.MAX_SAFE_INTEGER : Date.parse(started);
}
