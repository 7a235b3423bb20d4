/** Follows the imports of test files. Paths are relative to the repository. */
import { readFileSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";

/** Returns whether `file` imports one of `targets`, directly or indirectly. A target is a path or a package name. */
export function importsAny(file: string, targets: readonly string[]): boolean {
  const reached = new Set([file]);
  for (const each of reached) {
    if (targets.includes(each)) return true;
    for (const imported of directImports.getOrInsertComputed(each, scanImports)) reached.add(imported);
  }
  return false;
}

const directImports = new Map<string, readonly string[]>();

function scanImports(file: string): readonly string[] {
  if (!/\.tsx?$/.test(file)) return [];
  return new Bun.Transpiler({ loader: file.endsWith(".tsx") ? "tsx" : "ts" })
    .scanImports(readFileSync(file))
    .map(({ path }) =>
      /^[.#].*\.tsx?$/.test(path) ? relative(".", Bun.resolveSync(path, resolve(dirname(file)))) : path,
    );
}
