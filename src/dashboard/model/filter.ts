/** Filtering and sorting of rows. */

/**
 * Returns a case-insensitive matcher that requires all words in `filter`, and rejects words prefixed with `!`.
 * Searchable texts include labels as `key=value`.
 */
export function filterMatcherOf(filter: string): (lowerCaseText: string) => boolean {
  const words = filter.toLowerCase().split(/\s+/);
  const wanted = words.filter((word) => word !== "" && !word.startsWith("!"));
  const unwanted = words.filter((word) => word.length > 1 && word.startsWith("!")).map((word) => word.slice(1));
  return (text) => wanted.every((word) => text.includes(word)) && !unwanted.some((word) => text.includes(word));
}

export type SortValue = string | number | undefined;

/** A stable sort. Rows without a value come last in both directions. */
export function sortedBy<T>(rows: readonly T[], valueOf: (row: T) => SortValue, isDescending = false): readonly T[] {
  const sign = isDescending ? -1 : 1;
  return rows
    .map((row) => ({ row, value: valueOf(row) }))
    .sort(({ value: a }, { value: b }) => {
      if (a === b) return 0;
      if (a === undefined || b === undefined) return a === undefined ? 1 : -1;
      return a < b ? -sign : sign;
    })
    .map(({ row }) => row);
}

/** Memoizes by object identity, which is safe because list objects are immutable. */
export function memoizeByIdentity<T extends object, R>(compute: (object: T) => R): (object: T) => R {
  const results = new WeakMap<T, R>();
  return (object) => {
    if (!results.has(object)) results.set(object, compute(object));
    return results.get(object)!;
  };
}
