/**
 * Builds the web assets into dist/sites. scripts/build.ts embeds that directory, and an agent that runs from source
 * reads it directly.
 *
 * ```
 * bun scripts/web-assets.ts [names]
 * ```
 */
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

export async function buildWebAssets(names: readonly string[] = Object.keys(builders)): Promise<void> {
  for (const name of names) {
    const build = builders[name];
    if (!build) throw new Error(`there is no site ${name}; there are ${Object.keys(builders).join(", ")}`);
    await writeWebAssets(join(webAssetsDir, name), await build());
  }
  await Bun.write(join(webAssetsDir, "names.json"), JSON.stringify(Object.keys(builders)));
}

if (import.meta.main) await buildWebAssets(process.argv.length > 2 ? process.argv.slice(2) : undefined);
