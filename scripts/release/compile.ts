/** Compiles the binary for this platform or another one. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { packages } from "../../package-lock.json";
import { version } from "../../package.json";
import { mustRun, run } from "../run.ts";
import { buildWebAssets, webAssetsDir } from "../web-assets.ts";
import { buildIfChanged } from "./build-cache.ts";
import type { Platform } from "./platforms.ts";

export interface CompileOptions {
  /** Defaults to the host platform. */
  readonly platform?: Platform;
  readonly isBytecode: boolean;
  readonly release?: ReleaseConstants;
}

/** See src/app/config/version.ts. */
interface ReleaseConstants {
  readonly publicKey: string;
  readonly image: string;
}

/** Builds the assets and the binary for this platform, unless they are up to date. */
export async function ensureBinary(path: string, { isBytecode }: Pick<CompileOptions, "isBytecode">): Promise<void> {
  const result = await buildIfChanged({
    root: ".",
    settings: {
      isBytecode,
      commit: await commit(),
      compiler: [Bun.revision, process.platform, process.arch],
      // scripts/setup.mjs records what it has installed in this file.
      dependencies: existsSync(installStamp) && readFileSync(installStamp, "utf8"),
      environment: Object.entries(process.env)
        .filter(([name]) => /^(BUN_|NODE_ENV$)/.test(name))
        .toSorted(),
    },
    outputs: [path, `${webAssetsDir}/**`, "src/api/data/*.generated.txt"],
    async build() {
      await prepareAssets();
      await compile(path, { isBytecode });
    },
  });
  if (result === "reused") console.log(`${path} is up to date; delete it to force a build`);
}

const installStamp = "node_modules/.kubun-lock";

/** Generates the files that every binary embeds. */
export async function prepareAssets(): Promise<void> {
  mkdirSync("dist", { recursive: true });
  await must([process.execPath, "scripts/build-descriptions.ts"]);
  await buildWebAssets();
}

/** Exits with the compiler's output if compilation fails. */
export async function compile(path: string, options: CompileOptions): Promise<void> {
  const started = performance.now();
  const { release } = options;
  const flags = await codeFlags(options);
  const constants = {
    KUBUN_VERSION: version,
    KUBUN_COMMIT: await commit(),
    ...(release && { KUBUN_PUBLIC_KEY: release.publicKey, KUBUN_IMAGE: release.image }),
  };
  if (flags.includes("--aot")) console.log(`compiling ${path} ahead of time, which takes a minute or two`);
  else if (options.platform?.os === "linux" && !options.isBytecode)
    console.log(`${path} will need twice the memory, because it is not compiled on ${options.platform.name}`);
  await must([
    process.execPath,
    "build",
    "--compile",
    // Each dynamic import is a chunk, so that a process loads only the code that it runs.
    "--format=esm",
    "--splitting",
    "--no-compile-autoload-dotenv",
    "--no-compile-autoload-bunfig",
    // Bun's default of 16 KiB is too small for long label selectors, and for tokens that list many groups.
    "--compile-exec-argv=--max-http-header-size=65536",
    ...Object.entries(constants).map(([name, value]) => `--define=${name}=${JSON.stringify(value)}`),
    `--asset=${webAssetsDir}`,
    ...flags,
    `--outfile=${path}`,
    "cmd/agent/main.ts",
    // Each thread needs its own entry file, see startThread.
    "src/store/member/thread/consensus-worker.ts",
    "src/store/history/archive/worker.ts",
    "src/apiserver/offload/worker.ts",
  ]);
  const megabytes = (statSync(path).size / 1e6).toFixed(1);
  console.log(`${path}: ${megabytes} MB in ${((performance.now() - started) / 1000).toFixed(1)} s`);
}

/** Throws unless the binary at `path` was compiled from this commit, with this key and image name. */
export async function checkPrebuilt(path: string, { publicKey, image }: ReleaseConstants): Promise<void> {
  const binary = readFileSync(path);
  for (const [what, value] of Object.entries({ commit: await commit(), key: publicKey, image })) {
    if (!binary.includes(value))
      throw new Error(`${path} was not built with the ${what} ${value}; build it again with --binaries-only`);
  }
}

const bytecode = ["--bytecode", "--minify-syntax", "--minify-whitespace"];

/** Bun compiles ahead of time only for the platform that it runs on, and only Linux is tested. */
async function codeFlags({ platform, isBytecode }: CompileOptions): Promise<readonly string[]> {
  if (platform && (platform.os !== process.platform || platform.cpu !== process.arch))
    return [...bytecode, `--target=${platform.bunTarget}`, `--compile-executable-path=${await ensureBun(platform)}`];
  if (isBytecode || process.platform !== "linux") return bytecode;
  return ["--aot"];
}

/**
 * Downloads and verifies Bun for another platform. npm installs only the host's package, but package-lock.json has the
 * checksums for all platforms.
 */
export async function ensureBun({ bunPackage, suffix }: Platform): Promise<string> {
  const locked = (packages as Record<string, { version: string; integrity?: string }>)[`node_modules/${bunPackage}`]!;
  const name = `${bunPackage}@${locked.version}`;
  const directory = resolve(".cache/bun", `${bunPackage.replace("@oven/", "")}-${locked.version}`);
  const binary = join(directory, `bun${suffix}`);
  if (existsSync(binary)) return binary;
  mkdirSync(directory, { recursive: true });
  const archive = (await mustRun(["npm", "pack", "--silent", name], { cwd: directory })).trim();
  if (`sha512-${Bun.SHA512.hash(readFileSync(join(directory, archive)), "base64")}` !== locked.integrity) {
    throw new Error(`${name} does not have the checksum that package-lock.json names`);
  }
  await mustRun(["tar", "-xzf", archive, `package/bin/bun${suffix}`], { cwd: directory });
  renameSync(join(directory, `package/bin/bun${suffix}`), binary);
  rmSync(join(directory, archive));
  return binary;
}

async function must(command: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await run(command);
  if (code === 0) return;
  console.error(stdout + stderr);
  console.error(`bun ${command.slice(1, 3).join(" ")} … failed (exit code ${code})`);
  process.exit(1);
}

/** `git archive` expands this (see .gitattributes). npm builds from such an archive if the repository is on GitHub. */
const archivedCommit = "$Format:%H$";

async function commit(): Promise<string> {
  if (!archivedCommit.startsWith("$")) return archivedCommit.slice(0, 12);
  const { code, stdout } = await run(["git", "rev-parse", "--short=12", "HEAD"]);
  return code === 0 ? stdout.trim() : "unknown";
}
