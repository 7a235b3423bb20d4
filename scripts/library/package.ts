/** The npm package `@kubun/cluster`. It has no dependencies, and no install script. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { engines, license, version } from "../../package.json";
import { bundleGlobals, bundleLibrary } from "./bundle.ts";
import { declarationsOf } from "./declarations.ts";

export const libraryPackageJson = {
  name: "@kubun/cluster",
  version,
  description: "A Kubernetes cluster with simulated containers, in a test or in a browser tab",
  license,
  engines,
  type: "module",
  exports: { types: "./index.d.ts", browser: "./browser.js", default: "./node.js" },
};

const entryTypes = `/// <reference lib="esnext" />
import type { Cluster, ClusterOptions } from "./types/lab/library/public.js";

export * from "./types/lab/library/public.js";

/** Starts a cluster in this process, and resolves when all of its nodes take pods. Its containers are simulated. */
export function startCluster(options?: ClusterOptions): Promise<Cluster>;
`;

/** Replaces the contents of `directory`. */
export async function buildLibrary(directory: string): Promise<void> {
  const types = await declarationsOf("lab/library/public.ts");
  const files = {
    "package.json": `${JSON.stringify(libraryPackageJson, null, 2)}\n`,
    "README.md": await Bun.file("docs/guides/library.md").text(),
    LICENSE: await Bun.file("LICENSE").text(),
    "node.js": await bundleLibrary("node"),
    "browser.js": await bundleLibrary("browser"),
    "globals.node.js": await bundleGlobals("node"),
    "globals.browser.js": await bundleGlobals("browser"),
    "index.d.ts": entryTypes,
    ...Object.fromEntries(types.entries().map(([path, text]) => [`types/${path}`, text])),
  };
  rmSync(directory, { recursive: true, force: true });
  for (const [name, text] of Object.entries(files)) await Bun.write(join(directory, name), text);
}
