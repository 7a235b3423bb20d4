/** Results of the standard library that always have a first element, which TypeScript's own declarations omit. */

interface String {
  /** Applies only to a literal, non-empty separator, because `"".split("")` returns an empty array. */
  split<Separator extends string>(
    separator: "" extends Separator ? never : Separator,
    limit?: 1 | 2,
  ): [string, ...string[]];
}

interface MapConstructor {
  groupBy<K, T>(items: Iterable<T>, keySelector: (item: T, index: number) => K): Map<K, [T, ...T[]]>;
}
