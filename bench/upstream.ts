/**
 * Compares kubun with upstream Kubernetes and with the baseline server, alternating between them with one client on one
 * machine. Needs root, iproute2 and iptables. The first run builds upstream's binaries.
 *
 *     bun bench/upstream.ts [--quick] [--record] [--groups node,requests,lists] [--rounds 5]
 *
 * Prints tables and draws dist/beside-upstream.svg. `--record` updates bench/results.json, bench/RESULTS.md and the
 * chart in docs/pictures. An interrupted recording resumes, unless the commit has changed.
 */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { saveRecording } from "#scripts/bench/io.ts";
import { describeMachine, refusalOf } from "#scripts/recording/conditions.ts";
import { readConditions } from "#scripts/recording/io.ts";
import { flag, numberFlag } from "./support/flags.ts";
import { drawChart } from "./upstream/chart.ts";
import { runIsolated, type Turn } from "./upstream/isolation.ts";
import { ensureUpstream } from "./upstream/programs.ts";
import { type Comparison, formatTables, reportOf, type SystemName, systemNames } from "./upstream/report.ts";
import { fullSizes, groupNames, quickSizes, type TurnFigures } from "./upstream/rows.ts";

const sizes = process.argv.includes("--quick") ? quickSizes : fullSizes;
const rounds = numberFlag("--rounds", sizes.rounds);
const upstreamVersions = await ensureUpstream();
const conditions = await readConditions();
const isRecording = process.argv.includes("--record");
const flags = process.argv.slice(2).filter((word) => word !== "--record");
const refusal = isRecording ? refusalOf(flags, conditions) : undefined;
if (refusal !== undefined) {
  console.error(refusal);
  process.exit(1);
}

const finishedTurns = join(".cache", "bench", `upstream-${conditions.commit}`);
const isResumable = isRecording && !conditions.commit.endsWith("-dirty");
const turns: Record<SystemName, TurnFigures[]> = { kubun: [], upstream: [], baseline: [] };
for (const group of groupNames.filter((name) => flag("--groups", name).split(",").includes(name))) {
  for (let round = 1; round <= rounds; round++) {
    // The baseline server cannot run containers.
    for (const system of systemNames.filter((name) => name !== "baseline" || group !== "node")) {
      console.log(`${group}, round ${round} of ${rounds}: ${system}`);
      turns[system].push(await measure({ system, sizes, group }, round));
    }
  }
}

const setup = `${upstreamVersions}; kubeadm's flags; ${rounds} rounds`;
const comparison: Comparison = {
  sizes,
  turns,
  conditions: [`kubun ${conditions.commit}; ${setup}`, describeMachine(conditions)],
};
const report = reportOf(comparison);
const chart = drawChart(comparison);
console.log(`\n${formatTables(report)}\n\n${comparison.conditions.join("\n")}`);
mkdirSync("dist", { recursive: true });
writeFileSync("dist/beside-upstream.svg", chart);
if (isRecording) {
  writeFileSync("docs/pictures/beside-upstream.svg", chart);
  await saveRecording("upstream", { conditions, setup, figures: report });
  rmSync(finishedTurns, { recursive: true, force: true });
}

async function measure(turn: Turn, round: number): Promise<TurnFigures> {
  const run = () => runIsolated<TurnFigures>(join(import.meta.dir, "upstream/turn-main.ts"), turn);
  if (!isResumable) return run();
  const path = join(finishedTurns, `${turn.group}-${round}-${turn.system}.json`);
  if (!existsSync(path)) await Bun.write(path, JSON.stringify(await run()));
  return JSON.parse(readFileSync(path, "utf8")) as TurnFigures;
}
