/** The definition of a flapping problem, for the timeline and for alerts. */

/** A past occurrence of a problem, or `count` merged ones. */
interface Episode {
  readonly endMs: number;
  readonly count?: number | undefined;
}

const windowMs = 60 * 60_000;

/**
 * Reports whether a problem that begins at `startMs` has ended at least `timesMin` times in the hour before.
 *
 * @param earlier its episodes, oldest first
 */
export function isFlapping(earlier: readonly Episode[], startMs: number, timesMin: number): boolean {
  const recent = earlier.filter(({ endMs }) => startMs - endMs < windowMs);
  return Math.max(recent.length, recent.at(-1)?.count ?? 0) >= timesMin;
}
