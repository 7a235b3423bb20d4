/** Runs before the tests of the baseline. Writes which mutants each test file reaches. */
import { afterAll } from "bun:test";
import { writeFileSync } from "node:fs";

/** Hit counts by mutant ID, as Stryker's counters store them. */
export interface MutantCoverage {
  /** Mutants that ran while their module loaded. */
  readonly static: Readonly<Record<string, number>>;
  /** By the absolute path of the test file. */
  readonly perTest: Readonly<Record<string, Readonly<Record<string, number>>>>;
}

const mutantCoverage: MutantCoverage = { static: {}, perTest: {} };

Reflect.set(globalThis, "__stryker__", {
  mutantCoverage,
  get currentTestId() {
    return Reflect.get(globalThis, "isLoadingModule") ? undefined : Bun.main;
  },
});

afterAll(() => writeFileSync(process.env.KUBUN_MUTANT_COVERAGE!, JSON.stringify(mutantCoverage)));
