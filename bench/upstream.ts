/**
 * Compares kubun with upstream Kubernetes and with the baseline server, alternating between them with one client on one
 * machine. Needs root, iproute2 and iptables. The first run builds upstream's binaries.
 *
 *     bun bench/upstream.ts [--quick] [--record] [--groups node,requests,lists] [--rounds 3]
 *
 * Prints tables and draws dist/beside-upstream.svg. `--record` updates bench/results.json, bench/RESULTS.md and the
 * chart in docs/pictures. An interrupted recording resumes, unless the commit has changed.
 */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { saveBenchmarkRecord } from "#scripts/bench/io.ts";
import { describeMachine, reasonNotToRecord } from "#scripts/recording/conditions.ts";
import { readRunConditions } from "#scripts/recording/io.ts";
import { stringFlag, numberFlag } from "./support/flags.ts";
import { drawChart } from "./upstream/chart.ts";
import { runIsolated, type IsolatedRun } from "./upstream/isolation.ts";
import { ensureUpstream } from "./upstream/binaries.ts";
import {
  type UpstreamComparison,
  formatComparisonTables,
  comparisonReportOf,
  type SystemName,
  systemNames,
} from "./upstream/report.ts";
import { fullSizes, benchmarkGroups, quickSizes, type ColdAndWarmResults } from "./upstream/rows.ts";

const sizes = process.argv.includes("--quick") ? quickSizes : fullSizes;
const rounds = numberFlag("--rounds", sizes.rounds);
const upstreamVersions = await ensureUpstream();
const conditions = await readRunConditions();
const isRecording = process.argv.includes("--record");
const flags = process.argv.slice(2).filter((word) => word !== "--record");
const refusal = isRecording ? reasonNotToRecord(flags, conditions) : undefined;
if (refusal !== undefined) {
  console.error(refusal);
  process.exit(1);
}

const finishedTurns = join(".cache", "bench", `upstream-${conditions.commit}`);
const turns: Record<SystemName, ColdAndWarmResults[]> = { kubun: [], upstream: [], baseline: [] };
for (const group of benchmarkGroups.filter((name) => stringFlag("--groups", name).split(",").includes(name))) {
  for (let round = 1; round <= rounds; round++) {
    // The baseline server cannot run containers.
    for (const system of systemNames.filter((name) => name !== "baseline" || group !== "node")) {
      console.log(`${group}, round ${round} of ${rounds}: ${system}`);
      turns[system].push(await measure({ system, sizes, group }, round));
    }
  }
}

const setup = `${upstreamVersions}; kubeadm's flags; ${rounds} rounds`;
const comparison: UpstreamComparison = {
  sizes,
  turns,
  conditions: [`kubun ${conditions.commit}; ${setup}`, describeMachine(conditions)],
};
const report = comparisonReportOf(comparison);
const chart = drawChart(comparison);
console.log(`\n${formatComparisonTables(report)}\n\n${comparison.conditions.join("\n")}`);
mkdirSync("dist", { recursive: true });
writeFileSync("dist/beside-upstream.svg", chart);
if (isRecording) {
  writeFileSync("docs/pictures/beside-upstream.svg", chart);
  await saveBenchmarkRecord("upstream", { conditions, setup, results: report });
  rmSync(finishedTurns, { recursive: true, force: true });
}

async function measure(turn: IsolatedRun, round: number): Promise<ColdAndWarmResults> {
  const run = () => runIsolated<ColdAndWarmResults>(join(import.meta.dir, "upstream/turn-main.ts"), turn);
  if (!isRecording) return run();
  const path = join(finishedTurns, `${turn.group}-${round}-${turn.system}.json`);
  if (!existsSync(path)) await Bun.write(path, JSON.stringify(await run()));
  return JSON.parse(readFileSync(path, "utf8")) as ColdAndWarmResults;
}
