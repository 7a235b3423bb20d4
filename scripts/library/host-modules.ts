/**
 * Keeps the `*.host.ts` modules, and all that only they import, out of the library
 * (docs/internals/testing.md#simulated-clusters).
 */
import type { BunPlugin } from "bun";

/** Replaces each host module with a module that only declares the same exports. */
export const withoutHostModules: BunPlugin = {
  name: "without host modules",
  setup(build) {
    build.onLoad({ filter: /\.host\.ts$/ }, async ({ path }) => {
      const exports = Object.entries<unknown>(await import(path));
      const lines = exports.map(([name, value]) => `export const ${name} = ${declarationOf(name, value)};`);
      return { contents: lines.join("\n"), loader: "js" };
    });
  },
};

/** A function throws. A component keeps its name and scope, and loses its methods and its links to other components. */
function declarationOf(name: string, value: unknown): string {
  if (typeof value === "function") return `() => { throw new Error("${name} needs a real machine"); }`;
  return JSON.stringify(value, (key, each: unknown) => (key === "needs" || key === "provides" ? undefined : each));
}
