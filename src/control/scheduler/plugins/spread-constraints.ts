/** Topology spread constraints of a pod, or the default ones of its profile, prepared for many nodes. Pure. */
import {
  type Draft,
  hasUntoleratedTaint,
  nodePredicateFromPod,
  selectorFromLabelSelector,
  selectorMatches,
  type NodePredicate,
  type Selector,
} from "#api/index.ts";
import type { Node, TopologySpreadConstraint } from "#api/types/core.v1.ts";
import type { PodTemplate } from "../state/pod-template.ts";
import { labelKeyRequirements } from "../state/parsed-affinity-terms.ts";
import type { SchedulerProfile } from "../configuration/profile.ts";

/** Selects the pods of the pod's Services and workload; undefined if it has none. */
export type SpreadSelector = (template: PodTemplate) => Selector | undefined;

export interface SpreadConstraint {
  readonly topologyKey: string;
  readonly maxSkew: number;
  readonly minDomains: number;
  readonly selector: Selector;
  /** Equal for constraints that count the same pods in a namespace. */
  readonly selectorKey: string;
  readonly matchesSelf: boolean;
  /** Reports whether a node's pods and domain are counted (`nodeAffinityPolicy`, `nodeTaintsPolicy`). */
  readonly includes: NodePredicate;
  /** Equal for constraints with the same `includes`. */
  readonly includesKey: string;
}

export interface SpreadConstraints {
  readonly constraints: readonly SpreadConstraint[];
  /** Whether nodes missing any of the topology labels are ignored. False for the system default constraints. */
  readonly needsAllKeys: boolean;
}

export const noSpreadConstraints: SpreadConstraints = { constraints: [], needsAllKeys: false };

export const hostnameLabel = "kubernetes.io/hostname";

export function spreadConstraints(
  template: PodTemplate,
  whenUnsatisfiable: TopologySpreadConstraint["whenUnsatisfiable"],
  { podTopologySpread }: SchedulerProfile,
  spreadSelector: SpreadSelector,
): SpreadConstraints {
  const own = template.pod.spec?.topologySpreadConstraints ?? [];
  const isOfKind = (each: TopologySpreadConstraint) => each.whenUnsatisfiable === whenUnsatisfiable;
  if (own.length > 0) {
    const constraints = own.filter(isOfKind).map((each) => {
      const selector = [
        ...selectorFromLabelSelector(each.labelSelector),
        ...labelKeyRequirements(each.matchLabelKeys, template.pod, "in"),
      ];
      return spreadConstraint(each, selector, template);
    });
    return { constraints, needsAllKeys: true };
  }
  const { defaultConstraints, defaultingType } = podTopologySpread;
  const selector = defaultConstraints.some(isOfKind) ? spreadSelector(template) : undefined;
  if (!selector) return noSpreadConstraints;
  return {
    constraints: defaultConstraints.filter(isOfKind).map((each) => spreadConstraint(each, selector, template)),
    needsAllKeys: defaultingType !== "System",
  };
}

function spreadConstraint(
  { topologyKey, maxSkew, minDomains, nodeAffinityPolicy, nodeTaintsPolicy }: TopologySpreadConstraint,
  selector: Selector,
  template: PodTemplate,
): SpreadConstraint {
  const isWanted = nodeAffinityPolicy === "Ignore" ? undefined : nodePredicateFromPod(template.pod);
  const honorsTaints = nodeTaintsPolicy === "Honor";
  const includes = (node: Draft<Node>) =>
    (!isWanted || isWanted(node)) && (!honorsTaints || !hasUntoleratedTaint(node, template.tolerations));
  return {
    topologyKey,
    maxSkew,
    minDomains: minDomains ?? 1,
    selector,
    selectorKey: JSON.stringify(selector),
    matchesSelf: selectorMatches(selector, template.labels),
    includes,
    includesKey: isWanted || honorsTaints ? `${isWanted ? 1 : 0}${honorsTaints ? 1 : 0}${template.nodesKey}` : "",
  };
}

/** As upstream, an empty selector counts no pod here, although it selects everything elsewhere. */
export function countsTowardSpread(selector: Selector, namespace: string, other: PodTemplate): boolean {
  return (
    selector.length > 0 &&
    other.namespace === namespace &&
    !other.isTerminating &&
    selectorMatches(selector, other.labels)
  );
}
