/**
 * kubun beside upstream Kubernetes: one client, one machine, one system after the other. Needs root, iproute2 and iptables.
 *
 *   bun bench/upstream.ts [--quick] [--record]
 *
 * Prints a table and draws dist/beside-upstream.svg. `--record` puts the table into bench/RESULTS.md, and the chart
 * into docs, where README.md shows it.
 * The first run builds upstream's programs.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { resultsPath } from "#scripts/bench/results.ts";
import { describeMachine, refusalOf } from "#scripts/recording/conditions.ts";
import { readConditions, writeSection } from "#scripts/recording/io.ts";
import { drawChart } from "./upstream/chart.ts";
import { runIsolated } from "./upstream/isolation.ts";
import { ensureUpstream } from "./upstream/programs.ts";
import { type Comparison, formatTable, systemNames } from "./upstream/report.ts";
import { type Figures, fullSizes, quickSizes } from "./upstream/rows.ts";

const sizes = process.argv.includes("--quick") ? quickSizes : fullSizes;
const upstreamVersions = await ensureUpstream();
const conditions = await readConditions();
const isRecording = process.argv.includes("--record");
const flags = process.argv.slice(2).filter((word) => word !== "--record");
const refusal = isRecording ? refusalOf(flags, conditions) : undefined;
if (refusal !== undefined) {
  console.error(refusal);
  process.exit(1);
}

const turns: Record<(typeof systemNames)[number], Figures[]> = { kubun: [], upstream: [] };
for (let round = 1; round <= sizes.starts; round++) {
  for (const system of systemNames) {
    console.log(`${system}, round ${round} of ${sizes.starts}`);
    turns[system].push(await runIsolated({ system, sizes, isStartOnly: round < sizes.starts }));
  }
}

const comparison: Comparison = {
  sizes,
  turns,
  conditions: [`kubun ${conditions.commit}; ${upstreamVersions}; kubeadm's flags`, describeMachine(conditions)],
};
const table = formatTable(comparison);
const chart = drawChart(comparison);
console.log(`\n${table}`);
mkdirSync("dist", { recursive: true });
writeFileSync("dist/beside-upstream.svg", chart);
if (isRecording) {
  writeFileSync("docs/beside-upstream.svg", chart);
  await writeSection(resultsPath, "bench/upstream.ts", table);
}
