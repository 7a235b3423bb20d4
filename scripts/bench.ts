/**
 * Runs benchmarks: `npm run bench` runs all, `npm run bench -- idle store -o json` runs the named ones.
 * `--headline` runs the main comparisons with other systems.
 *
 * `--record` stores each result in bench/results.json, and regenerates the documents that quote it. Without names, it
 * skips the benchmarks already recorded for this commit, so that an interrupted run resumes.
 */
import { parseBenchmarkOutput } from "./bench/result-tables.ts";
import { readBenchmarkRecords, saveBenchmarkRecord } from "./bench/io.ts";
import { type Benchmark, benchmarks, benchmarkCommandOf } from "./bench/list.ts";
import { formatBenchmarkRecord } from "./bench/results.ts";
import { isDirty, reasonNotToRecord } from "./recording/conditions.ts";
import { readRunConditions } from "./recording/io.ts";

const words = process.argv.slice(2).filter((word) => word !== "--record" && word !== "--headline");
const candidates = benchmarks.filter(({ isHeadline }) => isHeadline || !process.argv.includes("--headline"));
const isRecording = process.argv.includes("--record");
const firstFlag = words.findIndex((word) => word.startsWith("-"));
const names = firstFlag < 0 ? words : words.slice(0, firstFlag);
const flags = words.slice(names.length);
const chosen = names.length > 0 ? names.map(benchmarkNamed) : isRecording ? await unrecorded() : candidates;
if (names.length === 0 && flags.length > 0 && flags[0] !== "-o") {
  console.error(`usage: npm run bench -- [NAME...] [--headline] [--record] [flags of the named benchmarks]`);
  console.error(`names: ${benchmarks.map(({ name }) => name).join(", ")}`);
  process.exit(flags[0] === "--help" ? 0 : 1);
}

if (!(await succeeds(["bun", "scripts/build.ts"]))) process.exit(1);
const concurrent = chosen.filter(({ isMostlyIdle }) => isRecording && isMostlyIdle);
let lastSave = Promise.resolve();
for (const benchmark of chosen.filter((each) => !concurrent.includes(each))) await runBenchmark(benchmark);
await Promise.all(concurrent.map(runBenchmark));

async function runBenchmark(benchmark: Benchmark): Promise<void> {
  const startMs = performance.now();
  console.log(`\n── ${benchmark.name}`);
  const isDone = isRecording ? await record(benchmark) : await succeeds([...benchmarkCommandOf(benchmark), ...flags]);
  console.error(`${benchmark.name} took ${((performance.now() - startMs) / 60_000).toFixed(1)} minutes`);
  if (!isDone) process.exitCode = 1;
}

function benchmarkNamed(word: string): Benchmark {
  const benchmark = benchmarks.find(({ name }) => name === word);
  if (benchmark) return benchmark;
  console.error(`unknown benchmark ${word}; choose from ${benchmarks.map(({ name }) => name).join(", ")}`);
  process.exit(1);
}

async function unrecorded(): Promise<readonly Benchmark[]> {
  const { commit } = await readRunConditions();
  const recordings = readBenchmarkRecords();
  return candidates.filter(({ name }) => isDirty(commit) || recordings[name]?.conditions.commit !== commit);
}

async function succeeds(command: readonly string[]): Promise<boolean> {
  return (await Bun.spawn([...command], { stdio: ["ignore", "inherit", "inherit"] }).exited) === 0;
}

/** Prints the reason and returns false if nothing is recorded. */
async function record(benchmark: Benchmark): Promise<boolean> {
  if (benchmark.recordsItself) return succeeds([...benchmarkCommandOf(benchmark), "--record", ...flags]);
  const conditions = await readRunConditions();
  const refusal = reasonNotToRecord(flags, conditions);
  if (refusal !== undefined) {
    console.error(refusal);
    return false;
  }
  const child = Bun.spawn([...benchmarkCommandOf(benchmark), "-o", "json"], { stdio: ["ignore", "pipe", "inherit"] });
  const output = await child.stdout.text();
  if ((await child.exited) !== 0) {
    console.error(`${output}The benchmark failed, so nothing was recorded.`);
    return false;
  }
  const recording = { conditions, results: parseBenchmarkOutput(output, benchmark.omitted) };
  console.log(formatBenchmarkRecord(benchmark, recording));
  // Concurrent benchmarks update the same files.
  lastSave = lastSave.then(() => saveBenchmarkRecord(benchmark.name, recording));
  await lastSave;
  return true;
}
