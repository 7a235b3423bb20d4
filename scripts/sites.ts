/**
 * Builds the static sites into dist/sites. scripts/build.ts embeds that folder; an agent that runs from its source
 * reads it.
 *
 *   bun scripts/sites.ts [names]
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { writeSite } from "#lib/sites/io.ts";
import type { Site } from "#lib/sites/index.ts";
import { buildDashboard } from "./dashboard.ts";
import { buildDocs } from "./docs/site.ts";
import { buildPlayground } from "./playground/site.ts";

/** By the first segment of their paths. A browser that asks for `/` gets the first one. */
const sites: Readonly<Record<string, () => Promise<Site>>> = {
  ui: buildDashboard,
  docs: buildDocs,
  play: buildPlayground,
};

export const sitesFolder = "dist/sites";
/** Any web server can serve this folder. */
const playgroundFolder = "dist/playground";

export async function buildSites(names: readonly string[] = Object.keys(sites)): Promise<void> {
  for (const name of names) {
    const build = sites[name];
    if (!build) throw new Error(`there is no site ${name}; there are ${Object.keys(sites).join(", ")}`);
    const site = await build();
    await writeSite(join(sitesFolder, name), site);
    if (name === "play") await writePlainFiles(playgroundFolder, site);
  }
  await Bun.write(join(sitesFolder, "names.json"), JSON.stringify(Object.keys(sites)));
}

async function writePlainFiles(folder: string, { files }: Site): Promise<void> {
  rmSync(folder, { recursive: true, force: true });
  for (const [path, content] of files) await Bun.write(join(folder, path), content);
}

if (import.meta.main) await buildSites(process.argv.length > 2 ? process.argv.slice(2) : undefined);
