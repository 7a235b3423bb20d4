/** `npm run release` builds all release artifacts, but does not publish them (docs/internals/releasing.md). */
import { chmodSync, copyFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Command, Option } from "commander";
import { formatPublicKey } from "#cli/arguments/release-signature.ts";
import { errorMessage } from "#lib/base/index.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { normalizeImageName } from "#node/runtime/images/index.ts";
import { version } from "../package.json";
import { checkPrebuilt, compile, prepareAssets } from "./release/compile.ts";
import { findSbomComponents, formatCycloneDx, formatNotices } from "./release/components.ts";
import { emptyReleaseDirectory, finishReleaseDirectory, releaseDirectory } from "./release/directory.ts";
import { makeReleaseImage } from "./release/image.ts";
import { readSigningKey } from "./release/key.ts";
import { makeLibraryPackage } from "./release/library-package.ts";
import { makeLinuxPackages } from "./release/linux-packages.ts";
import { releaseNotes } from "./release/notes.ts";
import { makeNpmPackages } from "./release/npm-packages.ts";
import { noticesName, type ReleasePlan } from "./release/plan.ts";
import { type Platform, platforms, binaryNameOf } from "./release/platforms.ts";
import { mustRun } from "./run.ts";

const platformNames = platforms.map(({ name }) => name);
const options = new Command("npm run release --")
  .description(`Runs all tests, and then builds the release artifacts in ${releaseDirectory}.`)
  .option("--key <file>", "private Ed25519 key in PEM (default: the text of $KUBUN_RELEASE_KEY)")
  .option("--repository <owner/name>", "repository on GitHub, for links and for the name of the image")
  .option("--image <name>", "name of the image, without a tag (default: ghcr.io/OWNER/NAME, or kubun.local/kubun)")
  .addOption(new Option("--only <platform...>", "build only these platforms").choices(platformNames))
  .option("--binaries-only", "stop after compiling the binaries, to pass them to --prebuilt on another machine")
  .option("--prebuilt <directory>", "use the binaries in this directory instead of compiling them")
  .option("--no-tests", "skip the tests, because they have already passed on this commit")
  .parse()
  .opts<{
    key?: string;
    repository?: string;
    image?: string;
    only?: string[];
    binariesOnly?: true;
    prebuilt?: string;
    tests: boolean;
  }>();

/** Each step adds its files to the release directory. */
const parts: Readonly<Record<string, (plan: ReleasePlan) => Promise<void>>> = {
  "the image": makeReleaseImage,
  "the .deb and .rpm packages": makeLinuxPackages,
  "the npm packages": makeNpmPackages,
  "the library": makeLibraryPackage,
};

await release().catch((error: unknown) => {
  console.error(`error: ${errorMessage(error)}`);
  process.exit(1);
});

async function release(): Promise<void> {
  const key = readSigningKey({ path: options.key, text: process.env.KUBUN_RELEASE_KEY });
  // Keep the key out of the environment of tests and tools.
  delete process.env.KUBUN_RELEASE_KEY;
  using work = temporaryDirectory("kubun-release-");
  const plan = await planRelease(work.path, formatPublicKey(key));
  const notes = releaseNotes(readFileSync("CHANGELOG.md", "utf8"), plan);
  const components = findSbomComponents();
  if (options.tests) await runTests();

  const { directory } = plan;
  emptyReleaseDirectory(directory);
  await makeBinaries(plan);
  if (options.binariesOnly) return;
  writeFileSync(join(directory, "NOTES.md"), notes);
  writeFileSync(join(directory, noticesName), formatNotices(components));
  writeFileSync(join(directory, `kubun-${version}.cdx.json`), formatCycloneDx(components, plan));
  for (const [name, make] of Object.entries(parts)) {
    console.log(`making ${name}`);
    await make(plan);
  }
  console.log(await finishReleaseDirectory(directory, key));
  console.log(`It is signed by the key ${plan.publicKey}. docs/internals/releasing.md says how to publish it.`);
}

async function makeBinaries(plan: ReleasePlan): Promise<void> {
  const { prebuilt } = options;
  const isPrebuilt = (platform: Platform) =>
    prebuilt !== undefined && existsSync(join(prebuilt, binaryNameOf(platform)));
  if (prebuilt !== undefined && !plan.platforms.some(isPrebuilt))
    throw new Error(`${prebuilt} contains no binary; it must be outside ${releaseDirectory}, which is emptied first`);
  for (const platform of plan.platforms.filter(isPrebuilt))
    await checkPrebuilt(join(prebuilt!, binaryNameOf(platform)), plan);
  await prepareAssets();
  const isBytecode = process.env.KUBUN_BUILD === "bytecode";
  for (const platform of plan.platforms) {
    const path = join(plan.directory, binaryNameOf(platform));
    if (isPrebuilt(platform)) copyFileSync(join(prebuilt!, binaryNameOf(platform)), path);
    else await compile(path, { platform, isBytecode, release: plan });
    // A workflow artifact does not preserve file modes.
    chmodSync(path, 0o755);
  }
}

async function planRelease(work: string, publicKey: string): Promise<ReleasePlan> {
  const { repository, only = platformNames } = options;
  if (repository !== undefined && !/^[\w.-]+\/[\w.-]+$/.test(repository))
    throw new Error("--repository takes OWNER/NAME");
  const { image = repository ? `ghcr.io/${repository.toLowerCase()}` : "kubun.local/kubun" } = options;
  const imageName = normalizeImageName(`${image}:${version}`);
  if (imageName === undefined) throw new Error(`${image} must be an image name without a tag`);
  return {
    version,
    work,
    publicKey,
    directory: releaseDirectory,
    platforms: platforms.filter(({ name }) => only.includes(name)),
    image: imageName,
    repository: repository && `https://github.com/${repository}`,
    time: new Date((await mustRun(["git", "log", "-1", "--format=%cI"])).trim()),
  };
}

async function runTests(): Promise<void> {
  if ((await mustRun(["git", "status", "--porcelain"])) !== "") throw new Error("commit your changes first");
  for (const script of ["test:full", "test:long", "conformance"]) {
    const child = Bun.spawn(["npm", "run", script], { stdio: ["ignore", "inherit", "inherit"], env: process.env });
    if ((await child.exited) !== 0) throw new Error(`"npm run ${script}" has failed, so no release is made`);
  }
}
