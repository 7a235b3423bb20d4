import { lineCharts } from "#lab/bench/index.ts";
import type { ScaleRunResults } from "./run.ts";

/** Draws kubun's runs from the output of bench/scale.ts. */
export function drawScaleChart(results: unknown): string {
  const runs = (results as { readonly runs: readonly ScaleRunResults[] }).runs.filter(
    ({ system }) => system === "kubun",
  );
  const pointsOf = (field: "cpuPercent" | "memoryMegabytes" | "podsPerSecond") =>
    runs.flatMap((each) => (field in each ? { x: each.nodes, y: each[field] } : []));
  return lineCharts("One server by cluster size", "nodes", [
    { name: "CPU", unit: "% of a core", points: pointsOf("cpuPercent") },
    { name: "Memory", unit: "MB", points: pointsOf("memoryMegabytes") },
    { name: "Replaced pods", unit: "per second, of 100 requested", points: pointsOf("podsPerSecond") },
  ]);
}
