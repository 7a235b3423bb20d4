/** Implements `npm run test:mutation`. See scripts/mutation/README.md. */
import { randomInt } from "node:crypto";
import { availableParallelism } from "node:os";
import { Command, InvalidArgumentError, Option } from "@commander-js/extra-typings";
import pLimit from "p-limit";
import { errorMessage } from "#lib/base/index.ts";
import { areaNames, globsOfAreas } from "./mutation/areas.ts";
import { runBaseline } from "./mutation/baseline.ts";
import { findChangedLines, isOnChangedLine } from "./mutation/changes.ts";
import { instrument, type Mutant } from "./mutation/instrument.ts";
import { coversMutant, sampleMutants, type TestFile, testsCoveringMutant } from "./mutation/plan.ts";
import { createSandbox } from "./mutation/sandbox.ts";
import { isDetected, mutantMsMax, testMutant, type MutantResult } from "./mutation/verdict.ts";
import { importsAny } from "./test/imports.ts";
import { groupTestFiles } from "./test/plan.ts";
import { filesUnderPaths, findModules, listSourceTree } from "./test/source-tree.ts";
import { findTestFiles, isInTier, testFileConfigOf } from "./test/tiers.ts";

const reportPath = "dist/mutation.json";
const minutesMax = 90;

const program = new Command("npm run test:mutation --")
  .description('Plants small bugs, one at a time, and reports those that the in-process tests of "npm test" miss.')
  .argument("[paths...]", "modules and directories in src (default: those in scripts/mutation/areas.ts)")
  .addOption(new Option("--areas <names...>", "mutate only these areas").choices(areaNames))
  .option("--since <commit>", "mutate only the lines that have changed since this commit, by default in all of src")
  .option("--sample <number>", "maximum number of mutants", positiveInteger, 100)
  .option("--seed <number>", "selects the sample (default: a new seed)", positiveInteger)
  .option("--tests <paths...>", "use only these test files and directories, which shortens the baseline")
  .parse();
const { sample: size, seed = randomInt(1, 1_000_000_000), tests: testPaths, areas, since } = program.opts();

const changed =
  since === undefined
    ? undefined
    : await findChangedLines(since).catch((error: unknown) => program.error(errorMessage(error)));
const modules = selectModules();
const inProcess = findTestFiles().filter(
  (file) => isInTier(file, "default") && testFileConfigOf(file).environment === "shared",
);
const testFiles = testPaths
  ? filesUnderPaths(testPaths, inProcess, (path) => program.error(`${path} has no in-process test of the default tier`))
  : inProcess.filter((file) => importsAny(file, modules));

const deadlineMs = performance.now() + minutesMax * 60_000;
const remainingMs = (): number => Math.max(1, Math.floor(deadlineMs - performance.now()));
const cpus = pLimit(availableParallelism());

const sources = listSourceTree() ?? program.error("Mutation tests need a Git repository.");
const sandbox = await createSandbox(sources).catch((error: unknown) => program.error(errorMessage(error)));
process.on("exit", () => sandbox[Symbol.dispose]());
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

console.log(`Instrumenting ${modules.length} modules …`);
const instrumented = await instrument(sandbox.directory, modules);
const mutants = changed ? instrumented.filter((mutant) => isOnChangedLine(changed, mutant)) : instrumented;
const sample = sampleMutants(mutants, { size, seed });
console.log(`The seed ${seed} selects ${sample.length} of ${mutants.length} mutants.`);
if (sample.length === 0) process.exit(0);

const tests = await findPassingTests();
const results = await testSample();
const uncovered = mutants.filter((mutant) => !tests.some((test) => coversMutant(test, mutant)));
await Bun.write(reportPath, JSON.stringify({ seed, results, uncovered }, undefined, 2));

const missed = results.filter((result) => !isDetected(result));
for (const result of missed) {
  console.log(
    `\n${result.status}: ${locationOf(result)}\n  - ${oneLine(result.original)}\n  + ${oneLine(result.replacement)}`,
  );
}
console.log(`\nNo test executes ${uncovered.length} of all ${mutants.length} mutants. ${reportPath} has the details.`);
if (results.length < sample.length) {
  console.log(`${sample.length - results.length} mutants did not run within ${minutesMax} minutes.`);
  process.exitCode = 1;
}
console.log(`The tests detected ${results.length - missed.length} of ${results.length} mutants (seed ${seed}).`);

/** Paths, areas and changes each narrow the selection. Without any of them, all areas are selected. */
function selectModules(): readonly string[] {
  const hasPaths = program.args.length > 0;
  let selected = hasPaths
    ? filesUnderPaths(program.args, findModules(), (path) =>
        program.error(`${path} is neither a module nor a directory in src`),
      )
    : findModules();

  if (areas || (!hasPaths && !changed)) {
    const globs = globsOfAreas(areas ?? areaNames).map((glob) => new Bun.Glob(glob));
    selected = selected.filter((file) => globs.some((glob) => glob.match(file)));
  }
  return changed ? selected.filter((file) => changed.has(file)) : selected;
}

async function findPassingTests(): Promise<readonly TestFile[]> {
  console.log(`Running ${testFiles.length} test files without a mutant …`);
  const groups = groupTestFiles(testFiles);
  let done = 0;
  const runs = groups.map(({ name, files }) =>
    cpus(async () => {
      const baseline = await runBaseline(sandbox, files, remainingMs());
      console.log(`${`${++done}/${groups.length}`.padStart(7)} ${name}`);
      for (const { subject, reason } of baseline.failures)
        console.log(`        excluded, because it fails without a mutant: ${subject}: ${oneLine(reason)}`);
      return baseline.tests;
    }),
  );
  return (await Promise.all(runs)).flat();
}

async function testSample(): Promise<readonly (Mutant & MutantResult)[]> {
  const byModule = Map.groupBy(instrumented, ({ file }) => file);
  const tested: (Mutant & MutantResult)[] = [];
  const runs = sample.map((mutant) =>
    cpus(async () => {
      if (remainingMs() < mutantMsMax) return;
      const verdict = await testMutant(sandbox, mutant, testsCoveringMutant(mutant, byModule.get(mutant.file)!, tests));
      tested.push({ ...mutant, ...verdict });
      const change = `${locationOf(mutant)}  ${oneLine(mutant.replacement)}`;
      console.log(`${`${tested.length}/${sample.length}`.padStart(7)} ${verdict.status.padEnd(11)} ${change}`);
    }),
  );
  await Promise.all(runs);
  return tested.toSorted((a, b) => a.file.localeCompare(b.file) || a.line - b.line);
}

function locationOf({ file, line, column }: Mutant): string {
  return `${file}:${line}:${column}`;
}

function oneLine(text: string): string {
  return text.replaceAll(/\s+/g, " ").slice(0, 120);
}

function positiveInteger(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError("It must be a positive integer.");
  return Number(text);
}
