/** Bundles the library for one platform. */
import { existsSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { BunPlugin } from "bun";

export type Target = "node" | "browser";

const root = resolve(import.meta.dir, "../..");

/** Returns the bundle as a single module. Throws if it imports a module that the target lacks. */
export async function bundleLibrary(target: Target): Promise<string> {
  const { outputs } = await Bun.build({
    entrypoints: [join(root, `cmd/library/${target}.ts`)],
    target,
    // Stack traces in tests should be readable.
    minify: target === "browser" || { syntax: true },
    define: { KUBUN_IS_LIBRARY: "true" },
    banner: 'import "./polyfills.js";',
    plugins: [adaptSources(target)],
  });
  const code = await outputs[0]!.text();
  const lacking = new Bun.Transpiler({ loader: "js" })
    .scanImports(code)
    .map(({ path }) => path)
    .filter((path) => (target === "node" ? /^bun\b/ : /^[^.]/).test(path));
  if (lacking.length > 0) throw new Error(`the library for ${target} imports ${[...new Set(lacking)].join(", ")}`);
  return code;
}

export async function bundlePolyfills(): Promise<string> {
  const { outputs } = await Bun.build({ entrypoints: [join(import.meta.dir, "polyfills.js")], minify: true });
  return outputs[0]!.text();
}

/**
 * Index files also export modules that need Linux or Bun. None has import side effects, so the bundler may drop them.
 * For browsers, `x.browser.ts` replaces `x.ts`.
 */
export const adaptSources = (target: Target): BunPlugin => ({
  name: "sources of the library",
  setup(build) {
    build.onResolve({ filter: /^(node:|bun\b)/ }, ({ path }) => {
      if (target === "browser" && ["node:path", "node:buffer", "node:events"].includes(path)) return undefined;
      return { path, external: true, sideEffects: false };
    });
    build.onResolve({ filter: /^[.#].*\.ts$/ }, ({ importer, path }) => {
      const file = path.startsWith("#") ? Bun.resolveSync(path, root) : resolve(dirname(importer), path);
      const variant = file.replace(/\.ts$/, `.${target}.ts`);
      return { path: existsSync(variant) ? variant : file, sideEffects: false };
    });
    build.onLoad({ filter: new RegExp(`^${RegExp.escape(root)}/(src|cmd)/.*\\.ts$`) }, async ({ path }) => {
      const text = withOwnJson(withoutHostCode(await Bun.file(path).text()));
      return { contents: target === "browser" ? withOpenRequest(withPolyfillsOfNode(text)) : text, loader: "ts" };
    });
  },
});

/**
 * Relies on the formatter, which indents a descriptor's members by two spaces, and does not indent its closing brace.
 */
const hostComponent = /(= defineHostComponent\(\{\n(?:  .*\n)*?)  (?:condition|async start|start)\b[^]*?\n\}\);/g;

/**
 * Strips host components down to their declarations, and moves host functions into dead branches, so that the bundler
 * drops their dependencies (decision 0172).
 */
const withoutHostCode = (text: string): string =>
  text.replaceAll(hostComponent, "$1});").replaceAll(/(?<![\w.])onHost\(/g, "true ? onHost() : onHost(");

function withOwnJson(text: string): string {
  const changed = text
    .replaceAll(/\bJSON\.stringify\(/g, "json$.stringifyJson(")
    .replaceAll(/\bResponse\.json\(/g, "json$.jsonResponse(");
  return changed === text
    ? text
    : `${changed}import * as json$ from ${JSON.stringify(join(import.meta.dir, "json.ts"))};`;
}

const withOpenRequest = (text: string): string =>
  text.includes("new Request(")
    ? `${text}import { Request } from ${JSON.stringify(join(import.meta.dir, "open-request.ts"))};`
    : text;

/** Uses the bundler's browser polyfills for node:path and node:buffer. */
const withPolyfillsOfNode = (text: string): string =>
  text.replace('"node:path/posix"', '"node:path"') +
  (/\bBuffer\./.test(text) ? 'import { Buffer } from "node:buffer";' : "");
