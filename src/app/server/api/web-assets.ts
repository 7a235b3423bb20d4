/** Opens the web assets that scripts/web-assets.ts has built. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { builtPath } from "#lib/base/io.ts";
import { openWebAssets, type ServeWebAssets } from "#lib/web-assets/io.ts";

export function builtWebAssets(): ReadonlyMap<string, ServeWebAssets> {
  const folder = builtPath("sites");
  const list = join(folder, "names.json");
  if (!existsSync(list)) return new Map([["ui", explainMissingBuild]]);
  const names = JSON.parse(readFileSync(list, "utf8")) as readonly string[];
  return new Map(names.map((name) => [name, openWebAssets(join(folder, name))]));
}

/** Only a node that runs from source can lack the assets. */
const explainMissingBuild: ServeWebAssets = async () =>
  new Response('The dashboard is not built. Open the link that "npm run dev" prints, or run "npm run build".\n', {
    status: 404,
  });
