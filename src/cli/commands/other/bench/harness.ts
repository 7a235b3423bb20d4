/** Flags, temporary store and output shared by the benchmarks in src/lab/bench. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseIntegerFlag } from "#cli/arguments/whole-number.ts";
import { UsageError } from "#cli/errors.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { defineFlags, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { type Progress, withProgress } from "#cli/terminal/progress.ts";
import { barChart, type ReconcileBenchResults, type BenchReport, apiBenchReport } from "#lab/bench/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";

export const benchFlags = defineFlags()
  .option("--dir <directory>", "directory for the store during the run (default: the system's temporary directory)")
  .option("--file <file>", "save the results as JSON")
  .option("--chart <file>", "save a chart of the results as SVG")
  .outputs("table", "json", "yaml");

type BenchOptions = OptionsOf<typeof benchFlags>;

/** The flags of benchmarks that start a control plane. */
export const controlPlaneFlags = defineFlags()
  .option("--members <number>", "number of store members, 1 or 3 (default: 1)")
  .option("--no-batches", "send each write as its own request")
  .with(benchFlags);

/** The flags of benchmarks that run Deployments. */
export const workloadFlags = defineFlags()
  .option("--services", "give each Deployment a Service and a disruption budget")
  .option("--start-ms <number>", "average time for a pod to start (default: 0)")
  .option("--crashing <percent>", "share of pods that crash once before running normally (default: 0)");

export const barWidth = 24;

export function podFailuresOf({ startMs, crashing }: OptionsOf<typeof workloadFlags>) {
  return {
    startMs: parseCountFlag("--start-ms", startMs, 0),
    crashing: parseCountFlag("--crashing", crashing, 0) / 100,
  };
}

export function printAndSaveResults(
  io: Io,
  options: BenchOptions,
  results: ReconcileBenchResults,
  reportOf: typeof apiBenchReport,
): void {
  const report = reportOf(results);
  const bars = report.rows.flatMap(({ what: label, value, unit }) => (unit === "ms" ? { label, value } : []));
  saveBenchResults(options, results, () => barChart("agent bench", "milliseconds", bars));
  printBenchResults(io, options, results, report);
}

export function controlPlaneOptionsOf(options: OptionsOf<typeof controlPlaneFlags>, directory: string) {
  const members = parseCountFlag("--members", options.members, 1);
  if (members !== 1 && members !== 3) throw new UsageError(`--members takes 1 or 3, not ${members}`);
  return { world: createSystemWorld({ level: "error" }), directory, members, batches: options.batches } as const;
}

/** Prints the figures as JSON or YAML, or their report. */
export function printBenchResults(io: Io, { output }: BenchOptions, results: unknown, report: BenchReport): void {
  io.out(isDataFormat(output) ? formatData(results, output) : formatReport(report));
}

/** Each bar is scaled to the largest row with the same unit. */
function formatReport({ rows, legend, verdict }: BenchReport): string {
  const units = Map.groupBy(rows, ({ unit }) => unit);
  const lines = rows.map(({ what, value, unit }) => {
    const alike = units.get(unit)!.map((each) => each.value);
    const length = alike.length > 1 ? Math.ceil((barWidth * value) / (Math.max(...alike) || 1)) : 0;
    return [what, `${value.toLocaleString("en", { maximumSignificantDigits: 3 })} ${unit}`, "█".repeat(length)];
  });
  const notes = [...legend, "Bars compare rows with the same unit. Use -o json for more figures."];
  return `${formatTable(["WHAT", "RESULT", ""], lines)}\n${notes.join("\n")}\n\n${verdict}\n`;
}

export async function withCluster<T>(
  io: Io,
  { dir = tmpdir() }: BenchOptions,
  words: string,
  work: (directory: string, progress: Progress) => Promise<T>,
): Promise<T> {
  const directory = mkdtempSync(join(dir, "kubun-bench-"));
  try {
    return await withProgress(io, words, (progress) => work(directory, progress));
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Writes the figures to `--file`, and a chart to `--chart`. */
export function saveBenchResults({ file, chart }: BenchOptions, results: unknown, draw: () => string): void {
  if (file) writeFileSync(file, formatData(results, "json"));
  if (chart) writeFileSync(chart, draw());
}

export function parseCountFlag(flag: string, text: string | undefined, preset: number): number {
  return text === undefined ? preset : parseIntegerFlag(flag, text);
}
