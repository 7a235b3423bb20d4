/** Packs `@kubun/cluster`. Its bundles contain third-party code, so it includes the license notices. */
import { join } from "node:path";
import { buildLibrary, libraryPackageJson } from "../library/package.ts";
import { packNpmPackage } from "./npm-packages.ts";
import { noticesName, type ReleasePlan } from "./plan.ts";

export async function makeLibraryPackage(plan: ReleasePlan): Promise<void> {
  const built = join(plan.work, "library");
  await buildLibrary(built);
  await packNpmPackage(plan, {
    manifest: libraryPackageJson,
    files: { ".": built, [noticesName]: join(plan.directory, noticesName) },
  });
}
