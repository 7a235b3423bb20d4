/** The keys in [from, to), or all keys ≥ `from` when `to` is undefined. */
export interface Interval {
  readonly from: string;
  readonly to: string | undefined;
}

/** Returns the interval of etcd's key and range_end: without range_end the key alone, with "\0" no upper bound. */
export function intervalOf(key: string, rangeEnd: string | undefined): Interval {
  if (!rangeEnd) return { from: key, to: `${key}\0` };
  return { from: key, to: rangeEnd === "\0" ? undefined : rangeEnd };
}

export function contains(interval: Interval, key: string): boolean {
  return key >= interval.from && (interval.to === undefined || key < interval.to);
}

/** Returns whether the request names one key rather than an interval. */
export function isSingle(request: { readonly rangeEnd?: string }): boolean {
  return !request.rangeEnd;
}
