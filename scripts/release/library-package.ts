/** The npm package `@kubun/cluster`. Its bundles contain code of other packages, so it has their notices. */
import { join } from "node:path";
import { buildLibrary, manifest } from "../library/package.ts";
import { pack } from "./npm-packages.ts";
import { noticesName, type ReleasePlan } from "./plan.ts";

export async function makeLibraryPackage(plan: ReleasePlan): Promise<void> {
  const built = join(plan.work, "library");
  await buildLibrary(built);
  await pack(plan, { manifest, files: { ".": built, [noticesName]: join(plan.folder, noticesName) } });
}
