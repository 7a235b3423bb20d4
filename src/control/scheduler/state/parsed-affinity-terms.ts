/** Affinity terms about other pods, prepared for comparison with many pods. Pure. */
import {
  selectorFromLabelSelector,
  selectorMatches,
  type Labels,
  type Requirement,
  type Selector,
} from "#api/index.ts";
import type { Pod, PodAffinityTerm, WeightedPodAffinityTerm } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";

export interface LabelledPod {
  readonly namespace: string;
  readonly labels: Labels;
}

export type NamespaceLabels = (namespace: string) => Labels;

export interface ParsedAffinityTerm {
  /** Equal for terms that differ only in weight. */
  readonly key: string;
  readonly topologyKey: string;
  /** 1 for required terms. */
  readonly weight: number;
  readonly namespaces: ReadonlySet<string>;
  readonly namespaceSelector: Selector | undefined;
  readonly selector: Selector;
}

export interface ParsedAffinityTerms {
  readonly affinity: readonly ParsedAffinityTerm[];
  readonly antiAffinity: readonly ParsedAffinityTerm[];
  readonly preferredAffinity: readonly ParsedAffinityTerm[];
  readonly preferredAntiAffinity: readonly ParsedAffinityTerm[];
}

export function affinityTermsOf(pod: Pod): ParsedAffinityTerms {
  const { podAffinity, podAntiAffinity } = pod.spec?.affinity ?? {};
  const required = (terms: readonly PodAffinityTerm[] = []) => terms.map((each) => podTerm(each, pod, 1));
  const preferred = (terms: readonly WeightedPodAffinityTerm[] = []) =>
    terms.map((each) => podTerm(each.podAffinityTerm, pod, each.weight));
  return {
    affinity: required(podAffinity?.requiredDuringSchedulingIgnoredDuringExecution),
    antiAffinity: required(podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution),
    preferredAffinity: preferred(podAffinity?.preferredDuringSchedulingIgnoredDuringExecution),
    preferredAntiAffinity: preferred(podAntiAffinity?.preferredDuringSchedulingIgnoredDuringExecution),
  };
}

/** `owner` is the pod that declares the term. A term without namespaces applies to the owner's namespace. */
function podTerm(term: PodAffinityTerm, owner: Pod, weight: number): ParsedAffinityTerm {
  const { namespaces = [], namespaceSelector, topologyKey } = term;
  const names = namespaces.length === 0 && !namespaceSelector ? [owner.metadata.namespace ?? ""] : namespaces;
  const ofNamespaces = namespaceSelector && selectorFromLabelSelector(namespaceSelector);
  const selector = [
    ...selectorFromLabelSelector(term.labelSelector),
    ...labelKeyRequirements(term.matchLabelKeys, owner, "in"),
    ...labelKeyRequirements(term.mismatchLabelKeys, owner, "notin"),
  ];
  return {
    key: JSON.stringify([topologyKey, names, ofNamespaces, selector]),
    topologyKey,
    weight,
    namespaces: new Set(names),
    namespaceSelector: ofNamespaces,
    selector,
  };
}

/** Returns requirements whose values are the pod's own labels, such as the hash of its Deployment's revision. */
export function labelKeyRequirements(
  keys: readonly string[] | undefined,
  { metadata: { labels } }: Pod,
  operator: "in" | "notin",
): readonly Requirement[] {
  const present = (keys ?? []).filter((key) => getKey(labels, key) !== undefined);
  return present.map((key) => ({ key, operator, values: [labels![key]!] }));
}

export function affinityTermMatches(
  term: ParsedAffinityTerm,
  pod: LabelledPod,
  namespaceLabels: NamespaceLabels,
): boolean {
  const { namespaces, namespaceSelector, selector } = term;
  const isIn =
    namespaces.has(pod.namespace) ||
    (namespaceSelector !== undefined && selectorMatches(namespaceSelector, namespaceLabels(pod.namespace)));
  return isIn && selectorMatches(selector, pod.labels);
}
