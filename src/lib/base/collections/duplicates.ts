/**
 * Returns a predicate that reports whether the element at an index duplicates an earlier one. Equivalent to
 * `list.indexOf(each) < index`, but not quadratic.
 */
export function duplicateChecker(list: readonly unknown[]): (index: number) => boolean {
  if (new Set(list).size === list.length) return () => false;
  const first = firstIndexByElement(list);
  return (index) => first.get(list[index])! < index;
}

/** Returns the first index of each element. */
export function firstIndexByElement<T>(list: readonly T[]): ReadonlyMap<T, number> {
  const first = new Map<T, number>();
  for (const [index, each] of list.entries()) if (!first.has(each)) first.set(each, index);
  return first;
}
