/** Runs scenarios on upstream's control plane, and compares kubun with the results. README.md describes the flags. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ensureUpstreamBinaries, upstreamBinaryPath } from "#scripts/conformance/binaries.ts";
import { mustRun } from "../../scripts/run.ts";
import { generatedScenarios } from "./generators.ts";
import { startKubun } from "./kubun.ts";
import { runScenario, type Scenario } from "./run.ts";
import { recordingsDirectory, writtenScenarios } from "./scenarios/index.ts";
import { firstDifference, formatTrace, parseTrace, type Trace } from "./trace.ts";
import { startUpstream, upstreamBinaries } from "./upstream.ts";

const { values: flags } = parseArgs({
  options: {
    record: { type: "boolean" },
    seeds: { type: "string", default: "0" },
    "first-seed": { type: "string", default: "1" },
    only: { type: "string", default: "" },
    reuse: { type: "boolean" },
    retries: { type: "string", default: "2" },
    parallel: { type: "string", default: "16" },
    "restart-every": { type: "string", default: "5" },
    bin: { type: "string" },
    isolated: { type: "boolean" },
  },
});

interface Case {
  readonly name: string;
  readonly scenario: Scenario;
  /** Where upstream's latest result is stored. */
  readonly file: string;
  readonly kubun: Trace;
  /** The result of each attempt. */
  readonly upstream: Trace[];
}

if (!flags.isolated) {
  if (!flags.bin) await ensureUpstreamBinaries(upstreamBinaries);
  const unshare = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc"];
  const command = [...unshare, "sh", "-c", 'ip link set lo up && exec "$@"', "sh", ...process.argv, "--isolated"];
  process.exit(await Bun.spawn(command, { stdio: ["ignore", "inherit", "inherit"] }).exited);
}

const binDirectory = resolve(flags.bin ?? dirname(upstreamBinaryPath("etcd")));
const version = (await mustRun([join(binDirectory, "kube-scheduler"), "--version"])).trim();
const cases = await runOnKubun();
await runOnUpstream();
const counts = { same: 0, race: 0, DIFFERS: 0 };
for (const each of cases) {
  const verdict = verdictOf(each);
  counts[verdict] += 1;
  if (verdict !== "same")
    console.log(`${verdict} ${each.name}\n${firstDifference(each.upstream.at(-1)!, each.kubun)?.report}`);
}
console.log(
  `${version}: ${counts.same} scenarios agree, ${counts.DIFFERS} differ, and in ${counts.race} upstream differs from itself`,
);
process.exit(counts.DIFFERS > 0 ? 1 : 0);

async function runOnKubun(): Promise<Case[]> {
  const seeds = Array.from({ length: Number(flags.seeds) }, (_, index) => Number(flags["first-seed"]) + index);
  const cache = join(import.meta.dir, "../../.cache/differential", version.split(" ").at(-1)!);
  mkdirSync(cache, { recursive: true });
  await using kubun = await startKubun();
  const results: Case[] = [];
  for (const [name, scenario] of [...writtenScenarios, ...seeds.flatMap(generatedScenarios)]) {
    if (!new RegExp(flags.only).test(name)) continue;
    const file = join(flags.record && !name.startsWith("random-") ? recordingsDirectory : cache, `${name}.txt`);
    const upstream = flags.reuse && existsSync(file) ? [parseTrace(readFileSync(file, "utf8"))] : [];
    results.push({ name, scenario, file, upstream, kubun: await kubun.run(scenario, Number(flags["restart-every"])) });
  }
  return results;
}

/** Repeats a scenario that differs, with longer waits, because upstream's controllers race with each other. */
async function runOnUpstream(): Promise<void> {
  const needsRun = (each: Case) => each.upstream.length <= Number(flags.retries) && verdictOf(each) !== "same";
  const queue = cases.filter(needsRun);
  if (queue.length === 0) return;
  await using cluster = await startUpstream((binary) => join(binDirectory, binary));
  async function work(): Promise<void> {
    for (let next = queue.shift(); next; next = queue.shift()) {
      const trace = await runScenario(cluster, next.scenario, next.upstream.length > 0 ? { quietMs: 3_000 } : {});
      next.upstream.push(trace);
      writeFileSync(next.file, formatTrace(trace, version));
      console.error(`${next.name}, attempt ${next.upstream.length}: ${verdictOf(next)}`);
      if (needsRun(next)) queue.push(next);
    }
  }
  await Promise.all(Array.from({ length: Number(flags.parallel) }, work));
}

/** A difference counts as a race only if upstream's attempts also disagree about the furthest step that kubun reached. */
function verdictOf({ upstream, kubun }: Case): "same" | "race" | "DIFFERS" {
  const differences = upstream.map((trace) => firstDifference(trace, kubun));
  if (!differences.every((each) => each !== undefined)) return "same";
  const furthest = Math.max(...differences.map(({ step }) => step));
  const reports = new Set(differences.filter(({ step }) => step === furthest).map(({ report }) => report));
  return reports.size > 1 ? "race" : "DIFFERS";
}
