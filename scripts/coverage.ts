/** Implements `npm run coverage`. */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Command } from "@commander-js/extra-typings";
import { formatLcov, mergeLcov, summarizeCoverage } from "./coverage/lcov.ts";
import { prepareAssets } from "./release/compile.ts";
import { planJobs } from "./test/plan.ts";
import { defaultJobConcurrency, runJobs } from "./test/runner.ts";
import { filesUnderPaths, findModules } from "./test/source-tree.ts";
import { findTestFiles, runsOnEachChange, testFileConfigOf, usesBinary } from "./test/tiers.ts";

const output = "dist/coverage";

const program = new Command("npm run coverage --")
  .description(`Measures which lines of src CI's tests execute without the binary, and writes ${output}.`)
  .argument("[paths...]", "run only these test files and directories")
  .parse();

const inProcess = findTestFiles().filter((file) => !usesBinary(testFileConfigOf(file).environment));
const files =
  program.args.length === 0
    ? inProcess.filter(runsOnEachChange)
    : filesUnderPaths(program.args, inProcess, (path) => program.error(`${path} has no in-process test`));

rmSync(output, { recursive: true, force: true });
console.log("Building the assets that tests read …");
await prepareAssets();
const coverageDirectory = join(output, "jobs");
const jobs = planJobs({ files, checks: [], withBuild: false, isRoot: process.getuid?.() === 0 });
const hasPassed = await runJobs(jobs, {
  width: defaultJobConcurrency,
  notes: [],
  testArguments: [],
  isVerbose: false,
  coverageDirectory,
});

const reports = [...new Bun.Glob(`${coverageDirectory}/*/lcov.info`).scanSync()].map((path) =>
  readFileSync(path, "utf8"),
);
const transpiler = new Bun.Transpiler({ loader: "ts" });
const hasCode = (path: string) => path.endsWith(".tsx") || /[=(]/.test(transpiler.transformSync(readFileSync(path)));
const coverage = mergeLcov(reports, findModules().filter(hasCode));
rmSync(coverageDirectory, { recursive: true, force: true });
await Bun.write(join(output, "lcov.info"), formatLcov(coverage));
await Bun.write(join(output, "summary.txt"), summarizeCoverage(coverage, Infinity));
console.log(`\n${summarizeCoverage(coverage, 2)}`);
console.log(`${output}/summary.txt has every directory, and ${output}/lcov.info has every line.`);
process.exitCode = hasPassed ? 0 : 1;
