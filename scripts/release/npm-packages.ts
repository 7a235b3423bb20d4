/**
 * Builds the npm packages: a small `kubun` launcher, and one optional binary package per platform. None has an install
 * script.
 */
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { description, engines, license } from "../../package.json";
import { mustRun } from "../run.ts";
import { noticesName, type ReleasePlan } from "./plan.ts";
import { type Platform, binaryNameOf } from "./platforms.ts";

/** Must match the package name in launcher.cjs. */
const packageOf = ({ os, cpu }: Platform): string => `@kubun/${os}-${cpu}`;

export async function makeNpmPackages(plan: ReleasePlan): Promise<void> {
  const { platforms, directory, version } = plan;
  for (const platform of platforms) {
    const { os, cpu, suffix } = platform;
    await packNpmPackage(plan, {
      manifest: {
        name: packageOf(platform),
        description: `The kubun binary for ${platform.name}`,
        os: [os],
        cpu: [cpu],
        ...(os === "linux" && { libc: ["glibc"] }),
        // Yarn cannot execute a binary inside its zip archives.
        preferUnplugged: true,
      },
      files: {
        [`agent${suffix}`]: join(directory, binaryNameOf(platform)),
        [noticesName]: join(directory, noticesName),
      },
    });
  }
  await packNpmPackage(plan, {
    manifest: {
      name: "kubun",
      description,
      engines,
      bin: { agent: "launcher.cjs", kubun: "launcher.cjs" },
      optionalDependencies: Object.fromEntries(platforms.map((platform) => [packageOf(platform), version])),
    },
    files: { "launcher.cjs": "scripts/release/launcher.cjs", "README.md": "scripts/release/npm-readme.md" },
  });
}

interface Package {
  readonly manifest: { readonly name: string } & Readonly<Record<string, unknown>>;
  /** Source files or directories, by their name in the package. */
  readonly files: Readonly<Record<string, string>>;
}

/** Adds one package's tarball to the release directory. */
export async function packNpmPackage(
  { work, directory, version, repository }: ReleasePlan,
  { manifest, files }: Package,
): Promise<void> {
  const cwd = join(work, "npm", manifest.name);
  mkdirSync(cwd, { recursive: true });
  for (const [name, path] of Object.entries({ ...files, LICENSE: "LICENSE" }))
    cpSync(path, join(cwd, name), { recursive: true });
  const origin = repository && { homepage: repository, repository: { type: "git", url: `git+${repository}.git` } };
  const common = { version, license, ...origin, publishConfig: { access: "public" } };
  writeFileSync(join(cwd, "package.json"), `${JSON.stringify({ ...manifest, ...common }, null, 2)}\n`);
  await mustRun(["npm", "pack", "--silent", "--pack-destination", resolve(directory)], { cwd });
}
