/** Runs the tests without a mutant, to learn which of them pass in the sandbox and which mutants they reach. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestFailure, readTestRun } from "../test/outcome.ts";
import type { TestFile } from "./plan.ts";
import type { MutantCoverage } from "./preload.ts";
import { type Sandbox, sandboxRoot } from "./sandbox.ts";

export interface Baseline {
  /** The files that passed. A file that fails without a mutant would seem to kill every mutant. */
  readonly tests: readonly TestFile[];
  readonly failures: readonly TestFailure[];
}

/** Runs `files` in one process. */
export async function runBaseline(sandbox: Sandbox, files: readonly string[], timeoutMs: number): Promise<Baseline> {
  const writable = mkdtempSync(join(tmpdir(), "kubun-baseline-"));
  const read = (name: string) =>
    existsSync(join(writable, name)) ? readFileSync(join(writable, name), "utf8") : undefined;
  try {
    const { code, stdout, stderr } = await sandbox.run(
      [
        ...testCommand(files),
        "--preload=./scripts/mutation/preload.ts",
        "--reporter=junit",
        `--reporter-outfile=${writable}/junit.xml`,
      ],
      { timeoutMs, writable, env: { KUBUN_MUTANT_COVERAGE: `${writable}/coverage.json` } },
    );
    const name = files.join(", ");
    const outcome = readTestRun({ name, files, exitCode: code, output: stdout + stderr, report: read("junit.xml") });
    const { failures } = outcome;
    const passed = outcome.files.filter(({ file }) => !failures.some(({ subject }) => subject.includes(file)));
    if (passed.length === 0) return { tests: [], failures };
    const coverage = JSON.parse(read("coverage.json")!) as MutantCoverage;
    const loaded = new Set(Object.keys(coverage.static));
    const tests = passed.map(({ file, seconds }) => {
      const reached = new Set(Object.keys(coverage.perTest[join(sandboxRoot, file)] ?? {}));
      return { file, seconds, reached, loaded };
    });
    return { tests, failures };
  } finally {
    rmSync(writable, { recursive: true, force: true });
  }
}

/** A test's own timeout is disabled, so that a slow machine kills no mutant. The sandbox has the time limit. */
export const testCommand = (files: readonly string[]): readonly string[] => [
  "bun",
  "test",
  "--timeout=0",
  "--only-failures",
  ...files.map((file) => `./${file}`),
];
