/** Which nodes a probe tries, and what its failures mean. Pure. */

/** Each node tries this many others, so the cost does not grow with the cluster, and each node is tried by as many. */
const neighboursMax = 3;
/** A way counts as broken when it has failed in this many rounds in a row. Packets get lost, and processes restart. */
const failuresMin = 3;

/** Returns the nodes that follow `ownName` in the circle of all names. */
export function neighboursOf<T extends { readonly name: string }>(ownName: string, others: readonly T[]): readonly T[] {
  const sorted = others.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const later = sorted.filter(({ name }) => name > ownName);
  return [...later, ...sorted.filter(({ name }) => name < ownName)].slice(0, neighboursMax);
}

/** A failure says what pods cannot do, and how to mend that. */
export interface Failure {
  /** `way` stays the same from round to round. */
  readonly way: string;
  readonly message: string;
}

/** Returns for each way that has failed in this round in how many rounds in a row it has. */
export const countFailures = (
  before: ReadonlyMap<string, number>,
  failures: readonly Failure[],
): ReadonlyMap<string, number> => new Map(failures.map(({ way }) => [way, (before.get(way) ?? 0) + 1]));

export const lastingFailures = (
  counts: ReadonlyMap<string, number>,
  failures: readonly Failure[],
): readonly Failure[] => failures.filter(({ way }) => counts.get(way)! >= failuresMin);
