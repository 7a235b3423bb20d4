/**
 * Wraps Stryker's instrumenter. It compiles all mutants of a module into that module, each behind a switch and a
 * counter. It is installed on first use, so that its hundred packages do not slow down `npm test`.
 *
 * @see https://stryker-mutator.io/docs/mutation-testing-elements/supported-mutators/
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseSync, Visitor } from "oxc-parser";
import { ensureNpmPackage } from "../tools.ts";

export interface Mutant {
  /** Activates the mutant, as the value of `__STRYKER_ACTIVE_MUTANT__`. */
  readonly id: string;
  readonly file: string;
  /** Lines and columns start at 1. */
  readonly line: number;
  readonly column: number;
  readonly original: string;
  readonly replacement: string;
}

interface StrykerResult {
  readonly files: readonly { readonly name: string; readonly content: string }[];
  readonly mutants: readonly {
    readonly id: string;
    readonly fileName: string;
    readonly replacement: string;
    /** Lines and columns start at 0. */
    readonly location: Readonly<Record<"start" | "end", { readonly line: number; readonly column: number }>>;
  }[];
}

const instrumenter = "@stryker-mutator/instrumenter";
const silentLogger = { debug() {}, info() {}, warn: console.warn, isDebugEnabled: () => false };

/** Overwrites `modules`, which are relative to `root`, and returns their mutants. */
export async function instrument(root: string, modules: readonly string[]): Promise<readonly Mutant[]> {
  const entry = await ensureNpmPackage(`${instrumenter}@10.1.1`, `node_modules/${instrumenter}/dist/src/index.js`);
  const { Instrumenter } = await import(entry);
  const sources = new Map(modules.map((name) => [name, readFileSync(join(root, name), "utf8")]));
  const { files, mutants }: StrykerResult = await new Instrumenter(silentLogger).instrument(
    [...sources].map(([name, content]) => ({ name, content: blankNonNullAssertions(name, content), mutate: true })),
    { plugins: null, excludedMutations: [], ignorers: [] },
  );
  for (const { name, content } of files) {
    // preload.ts tells a module's constants from its functions by this flag.
    writeFileSync(
      join(root, name),
      `globalThis.isLoadingModule = true;\n${content}\nglobalThis.isLoadingModule = false;\n`,
    );
  }
  return mutants.map(({ id, fileName, replacement, location: { start, end } }) => {
    const lines = sources
      .get(fileName)!
      .split("\n", end.line + 1)
      .slice(start.line);
    const original = lines.with(-1, lines.at(-1)!.slice(0, end.column)).join("\n").slice(start.column);
    return { id, file: fileName, line: start.line + 1, column: start.column + 1, original, replacement };
  });
}

/** Stryker crashes on a chain such as `a?.b!.c?.d`. A space in place of each `!` keeps all positions. */
export function blankNonNullAssertions(name: string, source: string): string {
  const characters = source.split("");
  const visitor = new Visitor({
    TSNonNullExpression({ end }) {
      characters[end - 1] = " ";
    },
  });
  visitor.visit(parseSync(name, source).program);
  return characters.join("");
}
