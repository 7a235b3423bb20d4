/** Summary statistics for benchmark samples. */

/** Returns the q-th quantile of `values`, which need not be sorted, or 0 if it is empty. */
export function quantile(values: readonly number[], q: number): number {
  if (values.length === 0) return 0;
  const sorted = Float64Array.from(values).sort();
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * q))]!;
}

/**
 * Counts the timestamps in each interval after `fromMs`. The last, partial interval is dropped unless it is the only
 * one.
 */
export function countPerInterval(momentsMs: readonly number[], fromMs: number, intervalMs = 1_000): readonly number[] {
  const counts: number[] = [];
  for (const moment of momentsMs) {
    const at = Math.max(0, Math.floor((moment - fromMs) / intervalMs));
    counts[at] = (counts[at] ?? 0) + 1;
  }
  const complete = Array.from(counts, (count) => count ?? 0);
  return complete.length > 1 ? complete.slice(0, -1) : complete;
}

export const round = (value: number, digits = 1): number => Number(value.toFixed(digits));

/** Rounds to three significant digits. */
export const roundToSignificant = (value: number): number => Number(value.toPrecision(3));
