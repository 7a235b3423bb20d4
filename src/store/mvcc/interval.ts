/** The keys in [from, to), or all keys ≥ `from` when `to` is undefined. */
export interface KeyInterval {
  readonly from: string;
  readonly to: string | undefined;
}

/**
 * Converts etcd's key and range_end to an interval. No range_end means the key alone, and "\0" means no upper bound.
 */
export function keyIntervalOf(key: string, rangeEnd: string | undefined): KeyInterval {
  if (!rangeEnd) return { from: key, to: `${key}\0` };
  return { from: key, to: rangeEnd === "\0" ? undefined : rangeEnd };
}

export function intervalContains(interval: KeyInterval, key: string): boolean {
  return key >= interval.from && (interval.to === undefined || key < interval.to);
}

/** Reports whether the request selects a single key instead of a range. */
export function isSingleKey(request: { readonly rangeEnd?: string }): boolean {
  return !request.rangeEnd;
}
