/**
 * Builds the web assets into dist/sites. scripts/build.ts embeds that directory, and an agent that runs from source
 * reads it directly.
 *
 * ```
 * bun scripts/web-assets.ts [names]
 * ```
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { WebAssets } from "#lib/web-assets/index.ts";
import { writeWebAssets } from "#lib/web-assets/io.ts";
import { buildDashboard } from "./dashboard.ts";
import { buildDocs } from "./docs/site.ts";
import { buildPlayground } from "./playground/site.ts";

/** Builders by first URL path segment. A browser that requests `/` gets the first entry. */
const builders: Readonly<Record<string, () => Promise<WebAssets>>> = {
  ui: buildDashboard,
  docs: buildDocs,
  play: buildPlayground,
};

export const webAssetsDir = "dist/sites";
/** Any static web server can serve this directory. */
const playgroundDirectory = "dist/playground";

export async function buildWebAssets(names: readonly string[] = Object.keys(builders)): Promise<void> {
  for (const name of names) {
    const build = builders[name];
    if (!build) throw new Error(`there is no site ${name}; there are ${Object.keys(builders).join(", ")}`);
    const assets = await build();
    await writeWebAssets(join(webAssetsDir, name), assets);
    if (name === "play") await writePlainFiles(playgroundDirectory, assets);
  }
  await Bun.write(join(webAssetsDir, "names.json"), JSON.stringify(Object.keys(builders)));
}

async function writePlainFiles(directory: string, { files }: WebAssets): Promise<void> {
  rmSync(directory, { recursive: true, force: true });
  for (const [path, content] of files) await Bun.write(join(directory, path), content);
}

if (import.meta.main) await buildWebAssets(process.argv.length > 2 ? process.argv.slice(2) : undefined);
