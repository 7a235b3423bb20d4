/** Fills the intervals between samples that are taken every `period` intervals. A missed sample still leaves a gap. */
export function bridgeSamples(values: readonly (number | null)[], period: number): readonly (number | null)[] {
  let sampled = -Infinity;
  return values.map((value, index) => {
    if (value !== null) sampled = index;
    return index - sampled < period ? values[sampled]! : null;
  });
}
