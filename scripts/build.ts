/** Implements `npm run build`. For release artifacts, see scripts/release.ts. */
import { Command, Option } from "commander";
import { compile, ensureBinary, prepareAssets } from "./release/compile.ts";
import { emptyReleaseDirectory, finishReleaseDirectory, releaseDirectory } from "./release/directory.ts";
import { linuxPlatforms, platforms, binaryNameOf } from "./release/platforms.ts";

const options = new Command("npm run build --")
  .description("Builds dist/agent: one binary with Bun, all of kubun compiled ahead of time, and its data.")
  .option(
    "--bytecode",
    "build in seconds instead of a minute; the binary needs twice the memory (same as KUBUN_BUILD=bytecode)",
  )
  .addOption(new Option("--for <platform>", "build dist/agent-PLATFORM").choices(platforms.map(({ name }) => name)))
  .option("--release", "build dist/release for your own machines: the Linux binaries and install.sh")
  .parse()
  .opts<{ bytecode?: true; for?: string; release?: true }>();

const isBytecode = options.bytecode ?? process.env.KUBUN_BUILD === "bytecode";
// Tests, benchmarks and the demo also build, and need no next steps.
const showsNextSteps = process.env.npm_lifecycle_event === "build";
if (options.release) {
  await prepareAssets();
  emptyReleaseDirectory(releaseDirectory);
  for (const platform of linuxPlatforms)
    await compile(`${releaseDirectory}/${binaryNameOf(platform)}`, { platform, isBytecode });
  console.log(await finishReleaseDirectory(releaseDirectory));
} else if (options.for !== undefined) {
  const platform = platforms.find(({ name }) => name === options.for)!;
  await prepareAssets();
  await compile(`dist/${binaryNameOf(platform)}`, { platform, isBytecode });
} else if (process.platform !== "linux") {
  await ensureBinary(process.platform === "win32" ? "dist/agent.exe" : "dist/agent", { isBytecode });
  // `agent local create` builds the node image from this binary.
  const platform = linuxPlatforms.find(({ cpu }) => cpu === process.arch)!;
  await compile(`dist/${binaryNameOf(platform)}`, { platform, isBytecode });
  if (showsNextSteps) console.log("\nNext:\n  dist/agent local create    # starts a cluster in Docker");
} else {
  await ensureBinary("dist/agent", { isBytecode });
  if (showsNextSteps) {
    console.log("\nNext:\n  sudo dist/agent install    # starts a cluster as a service");
    console.log("  sudo dist/agent up         # or in this terminal, without installing anything");
  }
}
