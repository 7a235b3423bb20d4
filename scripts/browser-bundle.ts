/** Bundles scripts and styles for browsers, with content hashes in the file names. */
import { basename, parse } from "node:path";
import type { BuildConfig } from "bun";

export interface Bundle {
  /** Output file names, in the order of their entry points. */
  readonly entries: readonly string[];
  readonly files: ReadonlyMap<string, string>;
}

export async function bundleForBrowser(entrypoints: string[], options: Partial<BuildConfig> = {}): Promise<Bundle> {
  const { outputs } = await Bun.build({
    entrypoints,
    target: "browser",
    minify: true,
    jsx: { runtime: "automatic", importSource: "preact", development: false },
    naming: { entry: "[name]-[hash].[ext]", chunk: "[name]-[hash].[ext]" },
    ...options,
  });
  const files = await Promise.all(outputs.map(async (each) => [basename(each.path), await each.text()] as const));
  const names = outputs.filter(({ kind }) => kind !== "chunk").map(({ path }) => basename(path));
  const entries = entrypoints.map((path) => names.find((name) => name.startsWith(`${parse(path).name}-`))!);
  return { entries, files: new Map(files) };
}

/** Returns the entry and its static imports. */
export function initialChunks(files: Bundle["files"], entry: string): readonly string[] {
  const chunks = new Set([entry]);
  for (const name of chunks) {
    const imports = new Bun.Transpiler({ loader: "js" }).scanImports(files.get(name)!);
    for (const { kind, path } of imports) if (kind === "import-statement") chunks.add(basename(path));
  }
  return [...chunks];
}
