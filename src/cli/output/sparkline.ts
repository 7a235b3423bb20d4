const bars = "▁▂▃▄▅▆▇█";

/** Draws one bar for each value, from zero to the largest one, and a gap for `undefined`. */
export function sparkline(values: readonly (number | undefined)[]): string {
  const top = Math.max(...values.map((each) => each ?? 0)) || 1;
  return values.map((each) => (each === undefined ? " " : bars[Math.ceil((each / top) * (bars.length - 1))])).join("");
}
