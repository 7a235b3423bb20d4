/** The deliberate differences that comparisons ignore. */

interface IgnoredDifference {
  /** Matches `Kind path`. */
  readonly field: RegExp;
  /** Text from the row of docs/reference/differences.md that explains the difference. */
  readonly documentedAs: string;
}

export const ignoredDifferences: readonly IgnoredDifference[] = [
  { field: /^Endpoint(s|Slice) .*last-change-trigger-time$/, documentedAs: "last-change-trigger-time" },
];

/** `object` is `Kind name`. */
export const isIgnored = (object: string, path: string): boolean =>
  ignoredDifferences.some(({ field }) => field.test(`${object.split(" ")[0]} ${path}`));
