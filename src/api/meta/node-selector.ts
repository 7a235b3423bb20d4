/** Matches nodes against node selectors. Terms are ORed, and the requirements within a term are ANDed. */
import type { Draft } from "#api/meta/object.ts";
import type { Node, NodeSelector, NodeSelectorTerm, Pod } from "../types/core.v1.ts";
import { requirementFromExpression, selectorFromLabels, selectorMatches } from "./labels.ts";

export type NodePredicate = (node: Draft<Node>) => boolean;

/** A term without requirements matches nothing. */
export function nodePredicateFromTerm({ matchExpressions = [], matchFields = [] }: NodeSelectorTerm): NodePredicate {
  if (matchExpressions.length === 0 && matchFields.length === 0) return () => false;
  const labels = matchExpressions.map(requirementFromExpression);
  const fields = matchFields.map(requirementFromExpression);
  return ({ metadata }) =>
    selectorMatches(labels, metadata.labels) && selectorMatches(fields, { "metadata.name": metadata.name ?? "" });
}

export function nodePredicateFromSelector({ nodeSelectorTerms = [] }: NodeSelector): NodePredicate {
  const terms = nodeSelectorTerms.map(nodePredicateFromTerm);
  return (node) => terms.some((matches) => matches(node));
}

/** Returns a test for `nodeSelector` and the required node affinity of a pod, or undefined if the pod has neither. */
export function nodePredicateFromPod({ spec }: Draft<Pod>): NodePredicate | undefined {
  const required = spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  if (Object.keys(spec?.nodeSelector ?? {}).length === 0 && !required) return undefined;
  const selector = selectorFromLabels(spec?.nodeSelector);
  const isWanted = required && nodePredicateFromSelector(required);
  return (node) => selectorMatches(selector, node.metadata.labels) && (!isWanted || isWanted(node));
}

/** Label on the Node objects of servers. */
export const serverLabel = "node-role.kubernetes.io/control-plane";
