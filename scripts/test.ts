/** Entry point of the test runner. See scripts/test/README.md. */
import { randomInt } from "node:crypto";
import { Command, Option } from "@commander-js/extra-typings";
import { checkSteps } from "./check.ts";
import { cpuTimesPath, saveCpuTimes } from "./test/cpu-times.ts";
import { openTestResultCache } from "./test/result-cache.ts";
import { planJobs } from "./test/plan.ts";
import { defaultJobConcurrency, runJobs } from "./test/runner.ts";
import { filesOfShard, parseShard } from "./test/shard.ts";
import { filesUnderPaths } from "./test/source-tree.ts";
import { findTestFiles, isInTier, testFileConfigOf, tiers, usesBinary } from "./test/tiers.ts";

const program = new Command("npm test --")
  .description("Runs the checks and the tests of a tier, or only the given test files and directories.")
  .argument("[paths...]", "test files and directories, of any tier")
  .addOption(new Option("--tier <name>", "see scripts/test/tiers.ts").choices(tiers).default("default" as const))
  .option("-t, --test-name-pattern <regexp>", "run only tests whose name matches")
  .option("--shard <I/N>", "run only part I of N; the first part includes the checks", parseShard)
  .option("--resume", "skip the files that have already passed on the same source tree")
  .option("--width <number>", "number of parallel jobs of each kind", Number, defaultJobConcurrency)
  .option("--no-build", "use dist/agent as it is")
  .parse();
const { tier, testNamePattern, shard = { index: 1, count: 1 }, resume, width, build } = program.opts();
if (!(width >= 1)) program.error("--width must be at least 1");

if (tier === "long") process.env.KUBUN_LONG_TESTS = "1";
const settings = Object.entries(process.env).filter(([name]) => /^(KUBUN|FUZZ)_/.test(name));
// A file has not passed if only some of its tests ran, or if they ran against a binary from other sources.
const journal =
  build && testNamePattern === undefined ? openTestResultCache(settings.map(String).toSorted()) : undefined;
if (resume && !journal) program.error("--resume needs a Git repository, and cannot be combined with -t or --no-build");

const allFiles = findTestFiles();
const isWholeTier = program.args.length === 0;
const selected = isWholeTier
  ? allFiles.filter((file) => isInTier(file, tier))
  : filesUnderPaths(program.args, allFiles, (path) =>
      program.error(`${path} is neither a test file nor a directory of them`),
    );
const inShard = filesOfShard(selected, shard);
const passedFiles = resume ? journal?.passedFiles() : undefined;
const files = inShard.filter((file) => !passedFiles?.has(file));

const notes: string[] = [];
if (isWholeTier) notes.push(`The ${tier} tier has ${selected.length} of the ${allFiles.length} test files.`);
if (shard.count > 1) notes.push(`Shard ${shard.index} of ${shard.count} has ${inShard.length} files.`);
if (resume) notes.push(`${inShard.length - files.length} files passed in an earlier run, and are not counted.`);
if (tier === "long") {
  const seed = (process.env.KUBUN_SEED ??= String(randomInt(2, 1_000_000_000)));
  notes.push(`The seed is ${seed}. "KUBUN_SEED=${seed} npm run test:long -- FILE" repeats a file's random cases.`);
}
for (const note of notes) console.log(note);
if (isWholeTier) notes.push(`${cpuTimesPath} has the CPU time of each file.`);

const withChecks = isWholeTier && shard.index === 1 && (tier === "default" || tier === "full");
const jobs = planJobs({
  files,
  // The step "layers" is a test file, and runs with the other files.
  checks: withChecks ? checkSteps.filter(({ name }) => name !== "layers") : [],
  withBuild: build && files.length > 0 && selected.some((file) => usesBinary(testFileConfigOf(file).environment)),
  isRoot: process.getuid?.() === 0,
});
const hasPassed = await runJobs(jobs, {
  width,
  notes,
  journal,
  saveCpuTimes: testNamePattern === undefined ? saveCpuTimes : undefined,
  testArguments: testNamePattern === undefined ? [] : ["--test-name-pattern", testNamePattern, "--pass-with-no-tests"],
  isVerbose: files.length === 1,
});
process.exitCode = hasPassed ? 0 : 1;
