/** Formats the results that `--record` writes to docs/reference/conformance.md. Pure. */
import type { RunConditions } from "../recording/conditions.ts";
import { markdownTable } from "../recording/sections.ts";
import { countByArea, type SpecResult } from "./report.ts";
import type { SpecSelectionOptions } from "./selections.ts";

export const conformanceReportPath = "docs/reference/conformance.md";

export interface RecordedRun extends Pick<RunConditions, "commit" | "cores" | "date"> {
  readonly nodes: number;
  readonly minutes: number;
}

/** Returns the name in the markers around a run's section. */
export function sectionMarkerOf({ suite, beyond, library }: SpecSelectionOptions & { readonly suite: string }): string {
  return `scripts/conformance.ts: ${beyond ? "beyond" : library ? "library" : suite}`;
}

/** Formats a table by area, the failed specs, and a line that describes the run. */
export function formatConformanceRun(specs: readonly SpecResult[], run: RecordedRun): string {
  const rows = countByArea(specs).map(({ area, passed, failed }) => {
    const cells = [area, String(passed), String(passed + failed)];
    return area === "all" ? cells.map((cell) => `**${cell}**`) : cells;
  });
  const failures = specs.filter(({ hasPassed }) => !hasPassed).map(({ name }) => `- Failed: \`\` ${name} \`\``);
  return [
    markdownTable([["area", "passed", "of"], ...rows]),
    ...(failures.length > 0 ? [failures.join("\n")] : []),
    `kubun ${run.commit}; ${run.nodes} nodes; ${run.minutes} minutes on ${run.cores} cores; ${run.date}.`,
  ].join("\n\n");
}
