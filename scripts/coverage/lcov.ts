/**
 * Merges and summarizes line coverage. Bun reports no branches, and no function names by which to merge functions.
 *
 * @see https://manpages.debian.org/geninfo.1 for the LCOV format
 */

/** Execution counts by file and line number. A file that no test loaded has no lines. */
export type Coverage = ReadonlyMap<string, ReadonlyMap<number, number>>;

/** Adds up the reports of several processes, and drops the files that are not among `modules`. */
export function mergeLcov(reports: readonly string[], modules: readonly string[]): Coverage {
  const coverage = new Map(modules.map((file) => [file, new Map<number, number>()]));
  for (const record of reports.flatMap((report) => report.split("end_of_record"))) {
    const lines = coverage.get(/^SF:(.+)$/m.exec(record)?.[1] ?? "");
    if (!lines) continue;
    for (const [, line, count] of record.matchAll(/^DA:(\d+),(\d+)/gm))
      lines.set(Number(line), (lines.get(Number(line)) ?? 0) + Number(count));
  }
  return coverage;
}

export function formatLcov(coverage: Coverage): string {
  const records = [...coverage].flatMap(([file, lines]) => [
    `SF:${file}`,
    ...[...lines].toSorted(([a], [b]) => a - b).map(([line, count]) => `DA:${line},${count}`),
    `LF:${lines.size}`,
    `LH:${countExecuted(lines)}`,
    "end_of_record",
  ]);
  return `${records.join("\n")}\n`;
}

/** Returns a table with a row for each directory of at most `depth` segments. A row includes its subdirectories. */
export function summarizeCoverage(coverage: Coverage, depth: number): string {
  const totals = new Map<string, { lines: number; executed: number; unloaded: number }>();
  for (const [file, lines] of coverage) {
    const segments = file.split("/").slice(0, -1).slice(0, depth);
    for (const index of segments.keys()) {
      const total = totals.getOrInsert(segments.slice(0, index + 1).join("/"), { lines: 0, executed: 0, unloaded: 0 });
      total.lines += lines.size;
      total.executed += countExecuted(lines);
      if (lines.size === 0) total.unloaded++;
    }
  }
  const rows = [...totals].map(([directory, { lines, executed, unloaded }]) => {
    const share = `${Math.floor((100 * executed) / Math.max(lines, 1))}%`;
    return `${share.padStart(7)}${String(lines - executed).padStart(14)}${String(unloaded).padStart(18)}  ${directory}\n`;
  });
  return `COVERED  MISSED LINES  FILES NOT LOADED  DIRECTORY\n${rows.join("")}`;
}

const countExecuted = (lines: ReadonlyMap<number, number>): number =>
  [...lines.values()].filter((count) => count > 0).length;
