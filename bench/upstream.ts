/**
 * kubun beside upstream Kubernetes: one client, one machine, one system after the other. Needs root, iproute2 and iptables.
 *
 *   bun bench/upstream.ts [--quick] [--publish]
 *
 * Prints a table and draws dist/beside-upstream.svg. `--publish` also puts both into README.md and bench/RESULTS.md.
 * The first run builds upstream's programs.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { cpus, loadavg, release, totalmem } from "node:os";
import { mustRun } from "#scripts/run.ts";
import { drawChart } from "./upstream/chart.ts";
import { runIsolated } from "./upstream/isolation.ts";
import { ensureUpstream } from "./upstream/programs.ts";
import { type Comparison, formatTable, replaceSection, systemNames } from "./upstream/report.ts";
import { type Figures, fullSizes, quickSizes } from "./upstream/rows.ts";

const sizes = process.argv.includes("--quick") ? quickSizes : fullSizes;
const upstreamVersions = await ensureUpstream();
const load = loadavg()[0]!;
const turns: Record<(typeof systemNames)[number], Figures[]> = { kubun: [], upstream: [] };
for (let round = 1; round <= sizes.starts; round++) {
  for (const system of systemNames) {
    console.log(`${system}, round ${round} of ${sizes.starts}`);
    turns[system].push(await runIsolated({ system, sizes, isStartOnly: round < sizes.starts }));
  }
}

const commit = (await mustRun(["git", "describe", "--always", "--dirty", "--exclude=*"])).trim();
const comparison: Comparison = {
  sizes,
  turns,
  conditions: [
    `kubun ${commit}; ${upstreamVersions}; kubeadm's flags`,
    `${cpus().length} cores of ${cpus()[0]?.model.trim()}, ${Math.round(totalmem() / 2 ** 30)} GiB, Linux ${release().split("-")[0]}; ` +
      `load before the run ${load.toFixed(1)}; ${new Date().toISOString().slice(0, 10)}`,
  ],
};
const table = formatTable(comparison);
const chart = drawChart(comparison);
console.log(`\n${table}`);
mkdirSync("dist", { recursive: true });
writeFileSync("dist/beside-upstream.svg", chart);
if (process.argv.includes("--publish")) await publish();

async function publish(): Promise<void> {
  writeFileSync("docs/beside-upstream.svg", chart);
  const sections = {
    "README.md": "![kubun beside upstream Kubernetes](docs/beside-upstream.svg)",
    "bench/RESULTS.md": table,
  };
  for (const [path, text] of Object.entries(sections))
    writeFileSync(path, replaceSection(readFileSync(path, "utf8"), text));
  await mustRun([process.execPath, "fmt", "--no-script", ...Object.keys(sections)]);
}
