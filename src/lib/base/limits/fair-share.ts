/** Shares a bounded list between owners, such as namespaces, so that no owner can crowd out another. */

/** Returns at most `countMax` items, in their original order. The largest owners lose their last items. */
export function fairShare<T>(items: readonly T[], countMax: number, ownerOf: (item: T) => unknown): T[] {
  if (new Set(items.map((item) => ownerOf(item))).size === 1) return items.slice(0, countMax);
  return fairOrder([...items.entries()], ([, item]) => ownerOf(item))
    .slice(0, countMax)
    .sort(([a], [b]) => a - b)
    .map(([, item]) => item);
}

/** Orders items so that the owners share every prefix of the result equally. Each owner's items keep their order. */
export function fairOrder<T>(
  items: readonly T[],
  ownerOf: (item: T) => unknown,
  sizeOf: (item: T) => number = () => 1,
): T[] {
  const totals = new Map<unknown, number>();
  const ranked = items.map((item) => {
    const owner = ownerOf(item);
    const total = (totals.get(owner) ?? 0) + sizeOf(item);
    totals.set(owner, total);
    return { item, total };
  });
  return ranked.sort((a, b) => a.total - b.total).map(({ item }) => item);
}
