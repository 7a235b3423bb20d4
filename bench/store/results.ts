/** Statistics and table output for store benchmark results. Each result's name includes its unit. */
import { quantile, roundToSignificant } from "#lab/bench/statistics.ts";

export type StoreBenchResults = Readonly<Record<string, number>>;

export const percentile = (values: readonly number[], share: number): number =>
  roundToSignificant(quantile(values, share));

export function medianResults(runs: readonly StoreBenchResults[]): StoreBenchResults {
  return Object.fromEntries(
    Object.keys(runs[0] ?? {}).map((name) => [
      name,
      percentile(
        runs.map((run) => run[name]!),
        0.5,
      ),
    ]),
  );
}

/** Returns the factor by which kubun is better. Lower is better for times, and higher for rates. */
export function speedupRatios(ours: StoreBenchResults, theirs: StoreBenchResults): StoreBenchResults {
  const ratio = (name: string): number => {
    const our = ours[name]!;
    const their = theirs[name]!;
    return roundToSignificant(name.endsWith("PerSecond") ? our / their : their / our);
  };
  return Object.fromEntries(
    Object.keys(ours)
      .filter((name) => theirs[name] !== undefined)
      .map((name) => [name, ratio(name)]),
  );
}

export function formatResultsTable(columns: Readonly<Record<string, StoreBenchResults>>): string {
  const names = [...new Set(Object.values(columns).flatMap((column) => Object.keys(column)))];
  const rows = names.map((name) => [name, ...Object.values(columns).map((column) => column[name] ?? "")]);
  return [["", ...Object.keys(columns)], ...rows]
    .map(([name, ...cells]) => String(name).padEnd(34) + cells.map((cell) => String(cell).padStart(11)).join(""))
    .join("\n");
}
