/** Chooses the mutants of a sample, and the test files for each mutant. Pure. */
import { relative } from "node:path";
import type { Mutant } from "./instrument.ts";

export interface TestFile {
  readonly file: string;
  /** Its duration without a mutant. */
  readonly seconds: number;
  /** IDs of the mutants that its tests execute. */
  readonly reached: ReadonlySet<string>;
  /** IDs of the mutants that ran while its process loaded modules, such as those in constants. */
  readonly loaded: ReadonlySet<string>;
}

/** Returns a uniform sample, in random order. A mutant's rank depends only on the seed and on the mutant itself. */
export function sampleMutants(
  mutants: readonly Mutant[],
  { size, seed }: { size: number; seed: number },
): readonly Mutant[] {
  const rankOf = ({ file, line, column, original, replacement }: Mutant) =>
    Number(Bun.hash(JSON.stringify([seed, file, line, column, original, replacement])));
  return mutants
    .map((mutant) => ({ mutant, rank: rankOf(mutant) }))
    .toSorted((a, b) => a.rank - b.rank)
    .slice(0, size)
    .map(({ mutant }) => mutant);
}

/**
 * Returns the test files that execute a mutant, starting with the most likely to kill it: the module's own unit
 * test, and then the files that execute most of that module. `siblings` are all mutants of the module.
 */
export function testsCoveringMutant(
  mutant: Mutant,
  siblings: readonly Mutant[],
  tests: readonly TestFile[],
): readonly TestFile[] {
  const ownTest = mutant.file.replace(/\.tsx?$/, ".test.ts");
  return tests
    .filter((test) => coversMutant(test, mutant))
    .map((test) => ({
      test,
      share: test.file === ownTest ? Infinity : siblings.filter(({ id }) => test.reached.has(id)).length,
      distance: relative(mutant.file, test.file).split("/").length,
    }))
    .toSorted((a, b) => b.share - a.share || a.distance - b.distance || a.test.seconds - b.test.seconds)
    .map(({ test }) => test);
}

export const coversMutant = ({ reached, loaded }: TestFile, { id }: Mutant): boolean =>
  reached.has(id) || loaded.has(id);
