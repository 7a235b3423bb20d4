/** Sets of indexes in the format of Jobs: `1,3-5,7`, in ascending order. */

interface Interval {
  readonly first: number;
  readonly last: number;
}

/** Returns the intervals, or upstream's error message if the text is invalid. */
export function parseIndexes(text: string, completions: number): readonly Interval[] | string {
  const intervals: Interval[] = [];
  if (text === "") return intervals;
  for (const part of text.split(",")) {
    const interval = parseInterval(part, completions);
    if (typeof interval === "string") return interval;
    const previous = intervals.at(-1)?.last;
    if (previous !== undefined && previous >= interval.first) return notIncreasing(previous, interval.first);
    intervals.push(interval);
  }
  return intervals;
}

function parseInterval(text: string, completions: number): Interval | string {
  const limits = text.split("-");
  if (limits.length > 2) {
    return `the fragment ${JSON.stringify(text)} violates the requirement that an index interval can have at most two parts separated by '-'`;
  }
  const numbers: number[] = [];
  for (const limit of limits) {
    if (!/^[+]?\d+$/.test(limit)) return `cannot convert string to integer for index: ${JSON.stringify(limit)}`;
    if (Number(limit) >= completions) return `too large index: ${JSON.stringify(limit)}`;
    numbers.push(Number(limit));
  }
  const [first = 0, last = first] = numbers;
  return limits.length === 2 && first >= last ? notIncreasing(first, last) : { first, last };
}

const notIncreasing = (previous: number, current: number): string =>
  `non-increasing order, previous: ${previous}, current: ${current}`;

export function countIndexes(intervals: readonly Interval[]): number {
  return intervals.reduce((sum, { first, last }) => sum + last - first + 1, 0);
}

export function firstOverlappingIndex(left: readonly Interval[], right: readonly Interval[]): number | undefined {
  for (let i = 0, j = 0; i < left.length && j < right.length;) {
    const a = left[i]!;
    const b = right[j]!;
    const first = Math.max(a.first, b.first);
    if (first <= Math.min(a.last, b.last)) return first;
    if (a.last < b.last) i++;
    else j++;
  }
  return undefined;
}

/**
 * Returns all indexes below `completions`. Ignores invalid parts, because another controller may have written the
 * status.
 */
export function readIndexes(text: string | undefined, completions: number): Set<number> {
  const indexes = new Set<number>();
  for (const part of (text ?? "").split(",")) {
    const interval = part === "" ? "" : parseInterval(part, Number.POSITIVE_INFINITY);
    if (typeof interval === "string") continue;
    for (let index = interval.first; index <= Math.min(interval.last, completions - 1); index++) indexes.add(index);
  }
  return indexes;
}

export function formatIndexes(indexes: Iterable<number>): string {
  const parts: string[] = [];
  const sorted = [...indexes].sort((a, b) => a - b);
  for (let from = 0, to = 0; from < sorted.length; from = to = to + 1) {
    while (sorted[to + 1] === sorted[to]! + 1) to += 1;
    const first = sorted[from]!;
    const last = sorted[to]!;
    // Two successive indexes are written as `1,2`, three as `1-3`.
    parts.push(first === last ? `${first}` : last === first + 1 ? `${first},${last}` : `${first}-${last}`);
  }
  return parts.join(",");
}
