/** Generates the library's type declarations with TypeScript, and keeps those reachable from the entry point. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, posix, resolve } from "node:path";
import { mustRun } from "../run.ts";

const root = resolve(import.meta.dir, "../..");

/** Returns the declarations by path. The paths are relative to `src`, like `entry`, but end with `.d.ts`. */
export async function declarationsOf(entry: string): Promise<ReadonlyMap<string, string>> {
  using stack = new DisposableStack();
  const outDir = stack.adopt(mkdtempSync(join(tmpdir(), "kubun-types-")), (path) => rmSync(path, { recursive: true }));
  const compilerOptions = {
    noEmit: false,
    noCheck: true,
    declaration: true,
    emitDeclarationOnly: true,
    outDir,
    rootDir: join(root, "src"),
    typeRoots: [join(root, "node_modules/@types")],
  };
  const project = {
    extends: join(root, "tsconfig.json"),
    compilerOptions,
    include: [],
    files: [join(root, "src", entry)],
  };
  writeFileSync(join(outDir, "tsconfig.json"), JSON.stringify(project));
  await mustRun([process.execPath, join(root, "node_modules/typescript/bin/tsc"), "--project", outDir]);

  const files = new Map<string, string>();
  const reached = new Set([entry.replace(/\.ts$/, "")]);
  for (const module of reached) {
    const directory = posix.dirname(module);
    const text = readFileSync(join(outDir, `${module}.d.ts`), "utf8").replaceAll(
      /"([#.][^"\n]*)\.ts"/g,
      (_, path: string) => {
        const target = path.startsWith("#") ? path.slice(1) : posix.join(directory, path);
        reached.add(target);
        return `"./${posix.relative(directory, target)}.js"`;
      },
    );
    // Index files pull in a few internal modules that import Node or Bun types, which users may not have installed.
    files.set(`${module}.d.ts`, /from "(node:|bun)/.test(text) ? `// @ts-nocheck\n${text}` : text);
  }
  return files;
}
