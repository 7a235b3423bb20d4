/**
 * Builds the static sites into dist/sites. scripts/build.ts embeds that folder; an agent that runs from its source
 * reads it.
 *
 *   bun scripts/sites.ts [names]
 */
import { join } from "node:path";
import { writeSite } from "#lib/sites/io.ts";
import type { Site } from "#lib/sites/index.ts";
import { buildDashboard } from "./dashboard.ts";
import { buildDocs } from "./docs/site.ts";

/** By the first segment of their paths. A browser that asks for `/` gets the first one. */
const sites: Readonly<Record<string, () => Promise<Site>>> = {
  ui: buildDashboard,
  docs: buildDocs,
};

export const sitesFolder = "dist/sites";

export async function buildSites(names: readonly string[] = Object.keys(sites)): Promise<void> {
  for (const name of names) {
    const build = sites[name];
    if (!build) throw new Error(`there is no site ${name}; there are ${Object.keys(sites).join(", ")}`);
    await writeSite(join(sitesFolder, name), await build());
  }
  await Bun.write(join(sitesFolder, "names.json"), JSON.stringify(Object.keys(sites)));
}

if (import.meta.main) await buildSites(process.argv.length > 2 ? process.argv.slice(2) : undefined);
