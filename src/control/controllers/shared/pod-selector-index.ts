/**
 * Tracks which objects (Services, PodDisruptionBudgets) select which pods. Updates are incremental, so the cost of a
 * pod change does not depend on the number of pods in the namespace.
 */
import { equalJson } from "#lib/base/index.ts";
import {
  keyOf,
  labelPairs,
  type NamespacedObject,
  requiredLabels,
  selectorMatches,
  type Selector,
} from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Informer } from "#api/client/index.ts";
import { byNamespace } from "./pods.ts";

export interface PodSelectorIndex {
  podsOf(key: string): readonly Pod[];
  /** Returns the keys of the objects that select the pod. */
  keysFor(pod: Pod): readonly string[];
}

/** `pods` must have the indexes from `indexPods`. */
export function createPodSelectorIndex<T extends NamespacedObject>(
  selecting: Informer<T>,
  pods: Informer<Pod>,
  /** Returns undefined if the object selects no pods. */
  selectorOf: (object: T) => Selector | undefined,
): PodSelectorIndex {
  const selectors = new SelectorIndex();
  /** Selected pods, by the selecting object's key and then by pod name. Both are in the same namespace. */
  const selected = new Map<string, Map<string, Pod>>();

  const keysFor = ({ metadata: { namespace, labels } }: Pod) => selectors.matching(namespace, labels);

  function forget(object: T): void {
    selectors.delete(object.metadata.namespace, keyOf(object), selectorOf(object));
    selected.delete(keyOf(object));
  }

  selecting.subscribe((change) => {
    const { object } = change;
    const selector = selectorOf(object);
    if (change.type === "updated") {
      if (equalJson(selectorOf(change.old), selector)) return;
      forget(change.old);
    }
    if (change.type === "deleted") return forget(object);
    if (selector === undefined) return;
    selectors.add(object.metadata.namespace, keyOf(object), selector);
    const matching = pods
      .byIndex(byNamespace, object.metadata.namespace)
      .filter(({ metadata }) => selectorMatches(selector, metadata.labels));
    selected.set(keyOf(object), new Map(matching.map((pod) => [pod.metadata.name, pod])));
  });

  pods.subscribe((change) => {
    const { object } = change;
    const name = object.metadata.name;
    const keys = keysFor(object);
    if (change.type === "updated" && change.old.metadata.labels !== object.metadata.labels) {
      for (const key of keysFor(change.old)) if (!keys.includes(key)) selected.get(key)!.delete(name);
    }
    for (const key of keys) {
      if (change.type === "deleted") selected.get(key)!.delete(name);
      else selected.get(key)!.set(name, object);
    }
  });

  return { podsOf: (key) => [...(selected.get(key)?.values() ?? [])], keysFor };
}

const none: readonly string[] = [];
type Labels = Pod["metadata"]["labels"];

/**
 * Indexes selectors by namespace and by one label that they require: the least used, because the selectors of one
 * application often share their first. Selectors with no required label are stored under "".
 */
class SelectorIndex {
  readonly #namespaces = new Map<string, Map<string, Map<string, Selector>>>();

  add(namespace: string, key: string, selector: Selector): void {
    let byLabel = this.#namespaces.get(namespace);
    if (!byLabel) this.#namespaces.set(namespace, (byLabel = new Map()));
    const usesOf = (label: string): number => byLabel.get(label)?.size ?? 0;
    const [label = ""] = requiredLabels(selector).toSorted((a, b) => usesOf(a) - usesOf(b));
    const known = byLabel.get(label);
    if (known) known.set(key, selector);
    else byLabel.set(label, new Map([[key, selector]]));
  }

  delete(namespace: string, key: string, selector: Selector | undefined): void {
    if (selector === undefined) return;
    const byLabel = this.#namespaces.get(namespace);
    const label = requiredLabels(selector).find((each) => byLabel?.get(each)?.has(key)) ?? "";
    const known = byLabel?.get(label);
    known?.delete(key);
    if (known?.size === 0) byLabel!.delete(label);
    if (byLabel?.size === 0) this.#namespaces.delete(namespace);
  }

  matching(namespace: string, labels: Labels): readonly string[] {
    const byLabel = this.#namespaces.get(namespace);
    if (!byLabel) return none;
    const keys: string[] = [];
    for (const label of ["", ...labelPairs(labels)]) {
      for (const [key, selector] of byLabel.get(label) ?? []) if (selectorMatches(selector, labels)) keys.push(key);
    }
    return keys;
  }
}
