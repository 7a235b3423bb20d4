/** Bundles the library for one platform. */
import { existsSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { BunPlugin } from "bun";
import { withoutHostModules } from "./host-modules.ts";

export type BundleTarget = "node" | "browser";

const root = resolve(import.meta.dir, "../..");

/** Returns the bundle as a single module. Throws if it imports a module that the target lacks. */
export async function bundleLibrary(target: BundleTarget): Promise<string> {
  const { outputs } = await Bun.build({
    entrypoints: [join(root, `cmd/library/${target}.ts`)],
    target,
    // Stack traces in tests should be readable.
    minify: target === "browser" || { syntax: true },
    ...portableBuildOptions(target, `./globals.${target}.js`),
  });
  const code = await outputs[0]!.text();
  const lacking = new Bun.Transpiler({ loader: "js" })
    .scanImports(code)
    .map(({ path }) => path)
    .filter((path) => (target === "node" ? /^bun\b/ : /^[^.]/).test(path));
  if (lacking.length > 0) throw new Error(`the library for ${target} imports ${[...new Set(lacking)].join(", ")}`);
  return code;
}

/** Returns the module with the polyfills and the replaced globals, which every bundle imports first. */
export async function bundleGlobals(target: BundleTarget): Promise<string> {
  const entrypoints = [join(import.meta.dir, `globals.${target}.ts`)];
  const { outputs } = await Bun.build({ entrypoints, minify: true, define: isLibrary, plugins: [resolveFor(target)] });
  return outputs[0]!.text();
}

const isLibrary = { KUBUN_IS_LIBRARY: "true" };
/** `Buffer` itself stays undefined, because dependencies test for it to detect Node.js. */
const bufferFunctions = ["alloc", "allocUnsafe", "byteLength", "compare", "concat", "from"];
const browserGlobals = ["Request", ...bufferFunctions.map((name) => `Buffer.${name}`)];

/** Returns the bundler options for code that runs without Bun. `globalsUrl` locates the result of `bundleGlobals`. */
export const portableBuildOptions = (target: BundleTarget, globalsUrl: string) => ({
  banner: `import * as globals$ from "${globalsUrl}";`,
  define: {
    ...isLibrary,
    "JSON.stringify": "globals$.stringifyJson",
    "Response.json": "globals$.jsonResponse",
    ...(target === "browser" && Object.fromEntries(browserGlobals.map((name) => [name, `globals$.${name}`]))),
  },
  plugins: [resolveFor(target), withoutHostModules],
});

/**
 * Index files also export modules that need Linux or Bun. None has import side effects, so the bundler may drop them.
 * For browsers, `x.browser.ts` replaces `x.ts`.
 */
const resolveFor = (target: BundleTarget): BunPlugin => ({
  name: "sources of the library",
  setup(build) {
    build.onResolve({ filter: /^(node:|bun\b)/ }, ({ path }) => {
      if (target === "browser" && path === "node:path/posix") return { path: join(import.meta.dir, "posix-path.js") };
      if (target === "browser" && ["node:path", "node:buffer", "node:events"].includes(path)) return undefined;
      return { path, external: true, sideEffects: false };
    });
    build.onResolve({ filter: /^[.#].*\.ts$/ }, ({ importer, path }) => {
      const file = path.startsWith("#") ? Bun.resolveSync(path, root) : resolve(dirname(importer), path);
      const variant = file.replace(/\.ts$/, `.${target}.ts`);
      return { path: existsSync(variant) ? variant : file, sideEffects: false };
    });
  },
});
