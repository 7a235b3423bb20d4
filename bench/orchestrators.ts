/**
 * Compares one kubun node with Docker Swarm, and with Nomad if it is on the PATH. The systems take turns. Needs root,
 * iproute2 and iptables.
 *
 *     bun bench/orchestrators.ts [--rounds 1] [--only kubun|swarm|nomad] [--quick] [-o json]
 *
 * `--quick` uses a tiny load, to test the benchmark itself.
 */
import { join } from "node:path";
import { quantile } from "#lab/bench/statistics.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureInstalled, ensureTool } from "#scripts/tools.ts";
import type { OrchestratorResults, OrchestratorRun } from "./orchestrators/turn-main.ts";
import { numberFlag, selectedNames } from "./support/flags.ts";
import { printTables } from "./support/tables.ts";
import { runIsolated } from "./upstream/isolation.ts";

const size = process.argv.includes("--quick") ? { replicas: 2, seconds: 2 } : { replicas: 50, seconds: 30 };
const rounds = numberFlag("--rounds", 1);
const hasNomad = Bun.which("nomad") !== null;
if (!hasNomad) console.error("skipping Nomad, because it is not on the PATH");
const systems = selectedNames<OrchestratorRun["system"]>(hasNomad ? ["kubun", "swarm", "nomad"] : ["kubun", "swarm"]);
const peers = systems.filter((system) => system !== "kubun");
await ensureTool("busybox");
if (peers.length > 0) await ensureInstalled("dockerd", "docker.io");

const samples = [];
for (let round = 1; round <= rounds; round++) {
  for (const system of systems) {
    console.error(`round ${round} of ${rounds}: ${system}`);
    const run: OrchestratorRun = { system, ...size };
    const results = await runIsolated<OrchestratorResults>(join(import.meta.dir, "orchestrators/turn-main.ts"), run);
    samples.push(...Object.entries(results).map(([metric, value]) => ({ system, metric, value })));
  }
}

const rows = [...Map.groupBy(samples, ({ metric }) => metric)].map(([metric, own]) => {
  const median = (system: string) =>
    quantile(
      own.filter((each) => each.system === system).map(({ value }) => value),
      0.5,
    );
  const lead = systems.length > 1 ? { lead: Math.min(...peers.map(median)) / median("kubun") } : {};
  return { metric, ...Object.fromEntries(systems.map((system) => [system, median(system)])), ...lead };
});
const versions = peers.map(async (system) => {
  const output = await mustRun([system === "swarm" ? "dockerd" : "nomad", "--version"]);
  return { system, version: /\d+\.\d+\.\d+/.exec(output)?.[0] };
});
printTables({ rows, versions: await Promise.all(versions) });
