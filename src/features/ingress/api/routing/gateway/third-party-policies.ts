/**
 * Finds the security policies of other products that target a route or a listener. kubun does not enforce them, so it
 * must not serve what they protect. Pure.
 *
 * @see https://gateway-api.sigs.k8s.io/geps/gep-713/ for policy attachment
 */
import { type KubeObject, type NamespacedObject, selectorFromLabelSelector, selectorMatches } from "#api/index.ts";
import type { LabelSelector } from "#api/types/meta.v1.ts";

interface Target {
  readonly kind?: string;
  readonly name?: string;
  readonly sectionName?: string;
}

export interface ThirdPartyPolicy extends NamespacedObject {
  readonly spec?: {
    readonly targetRef?: Target;
    readonly targetRefs?: readonly Target[];
    readonly targetSelectors?: readonly (LabelSelector & { readonly kind?: string })[];
  };
}

export interface PolicyTarget {
  readonly kind: string;
  readonly object: KubeObject;
  /** The listener of a Gateway. A policy for one rule of a route counts for the whole route. */
  readonly sectionName?: string;
}

export class ThirdPartyPolicies {
  readonly #byNamespace: ReadonlyMap<string | undefined, readonly ThirdPartyPolicy[]>;

  constructor(policies: Iterable<ThirdPartyPolicy>) {
    this.#byNamespace = Map.groupBy(policies, ({ metadata }) => metadata.namespace);
  }

  /** Returns a name such as `SecurityPolicy shop/login`. A policy can target only objects in its own namespace. */
  find(target: PolicyTarget): string | undefined {
    const found = this.#byNamespace.get(target.object.metadata.namespace)?.find((each) => targets(each, target));
    return found && `${found.kind} ${found.metadata.namespace}/${found.metadata.name}`;
  }
}

/** A policy that cannot be read targets everything in its namespace. Its schema belongs to someone else. */
function targets({ spec = {} }: ThirdPartyPolicy, { kind, object: { metadata }, sectionName }: PolicyTarget): boolean {
  const isNamed = (reference: Target) =>
    reference.kind === kind &&
    reference.name === metadata.name &&
    (!sectionName || !reference.sectionName || reference.sectionName === sectionName);
  try {
    return (
      [...(spec.targetRef ? [spec.targetRef] : []), ...(spec.targetRefs ?? [])].some(isNamed) ||
      (spec.targetSelectors ?? []).some(
        (selector) => selector.kind === kind && selectorMatches(selectorFromLabelSelector(selector), metadata.labels),
      )
    );
  } catch {
    return true;
  }
}
