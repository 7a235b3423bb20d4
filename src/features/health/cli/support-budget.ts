/** Bounds what one namespace adds to the support archive, because redaction costs time and memory for every byte. */
import type { KubeObject } from "#api/index.ts";

export interface BudgetedObjects {
  /** In their original order. */
  readonly kept: readonly KubeObject[];
  /** The number of omitted objects, by namespace. */
  readonly omitted: ReadonlyMap<string, number>;
}

/** Omits each namespace's largest objects until the JSON of the rest fits `lengthMax`. Keeps cluster-scoped objects. */
export function withinNamespaceBudget(objects: readonly KubeObject[], lengthMax = 8 * 2 ** 20): BudgetedObjects {
  const measured = objects.map((object) => ({ object, length: JSON.stringify(object).length }));
  const used = new Map<string, number>();
  const omitted = new Map<string, number>();
  const kept = new Set(objects);
  for (const { object, length } of measured.sort((a, b) => a.length - b.length)) {
    const { namespace } = object.metadata;
    if (namespace === undefined) continue;
    const total = (used.get(namespace) ?? 0) + length;
    used.set(namespace, total);
    if (total <= lengthMax) continue;
    kept.delete(object);
    omitted.set(namespace, (omitted.get(namespace) ?? 0) + 1);
  }
  return { kept: [...kept], omitted };
}
