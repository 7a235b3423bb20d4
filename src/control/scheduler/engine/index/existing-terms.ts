/**
 * Indexes the affinity terms of placed pods, so that a new pod is compared with each distinct term instead of each pod.
 * Pure.
 */
import type { PodTemplate } from "../../state/pod-template.ts";
import {
  affinityTermMatches,
  type NamespaceLabels,
  type ParsedAffinityTerm,
  type ParsedAffinityTerms,
} from "../../state/parsed-affinity-terms.ts";

export type AffinityTermKind = keyof ParsedAffinityTerms;

const none: readonly ParsedAffinityTerm[] = [];
const kinds: readonly AffinityTermKind[] = ["affinity", "antiAffinity", "preferredAffinity", "preferredAntiAffinity"];

interface CountedTerm {
  readonly term: ParsedAffinityTerm;
  /** Number of templates with this term that have placed pods. */
  templates: number;
}

interface MatchingTerms {
  readonly version: number;
  readonly terms: readonly ParsedAffinityTerm[];
}

export class ExistingAffinityTerms {
  readonly #terms = byKind(() => new Map<string, CountedTerm>());
  readonly #matching = byKind(() => new WeakMap<PodTemplate, MatchingTerms>());
  #version = 0;

  /** Returns terms that match pods of this template. */
  matching(
    kind: AffinityTermKind,
    template: PodTemplate,
    namespaceLabels: NamespaceLabels,
  ): readonly ParsedAffinityTerm[] {
    const existing = this.#terms[kind];
    if (existing.size === 0) return none;
    const known = this.#matching[kind].get(template);
    if (known?.version === this.#version) return known.terms;
    const terms = [...existing.values()].map((each) => each.term);
    const matching = terms.filter((term) => affinityTermMatches(term, template, namespaceLabels));
    this.#matching[kind].set(template, { version: this.#version, terms: matching });
    return matching;
  }

  /** Call this after namespace labels change. */
  forgetMatches(): void {
    this.#version += 1;
  }

  /** Call this when a template's first pod is placed (1) or its last pod is removed (-1). */
  count({ terms }: PodTemplate, by: 1 | -1): void {
    for (const kind of kinds) {
      const existing = this.#terms[kind];
      for (const term of terms[kind]) {
        const key = weightedTermKey(term);
        const known = existing.get(key);
        if (known) known.templates += by;
        else existing.set(key, { term, templates: 1 });
        if (known && known.templates > 0) continue;
        if (known) existing.delete(key);
        this.#version += 1;
      }
    }
  }
}

/** Returns how many of the template's terms equal this term. */
export function countEqualTerms(kind: AffinityTermKind, term: ParsedAffinityTerm, { terms }: PodTemplate): number {
  const own = terms[kind];
  if (own.length === 0) return 0;
  const key = weightedTermKey(term);
  return own.reduce((times, each) => times + (weightedTermKey(each) === key ? 1 : 0), 0);
}

export function weightedTermKey({ key, weight }: ParsedAffinityTerm): string {
  return `${weight};${key}`;
}

function byKind<T>(create: () => T): Readonly<Record<AffinityTermKind, T>> {
  return {
    affinity: create(),
    antiAffinity: create(),
    preferredAffinity: create(),
    preferredAntiAffinity: create(),
  };
}
