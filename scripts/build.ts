/**
 * Builds dist/agent: one file with Bun, all of kubun as machine code, and its data (decision 0111). With `--release`, it builds
 * dist/release (release.ts). `--bytecode` or `KUBUN_BUILD=bytecode` takes seconds instead of a minute, and gives a program that
 * needs more than twice the memory.
 */
import { existsSync, mkdirSync, statSync } from "node:fs";
import { version } from "../package.json";
import { buildRelease, bytecode, canMakeMachineCode, machineCode } from "./release.ts";
import { run } from "./run.ts";
import { buildSites, sitesFolder } from "./sites.ts";

const started = performance.now();
mkdirSync("dist", { recursive: true });
if (existsSync("scripts/build-descriptions.ts")) await must(["bun", "scripts/build-descriptions.ts"]);
await buildSites();
if (process.argv.includes("--release")) await buildRelease(compile);
else {
  const isBytecode = process.argv.includes("--bytecode") || process.env.KUBUN_BUILD === "bytecode";
  await compile("dist/agent", isBytecode || !canMakeMachineCode ? bytecode : await machineCode());
  // Tests, benchmarks and the demo build too, and go on by themselves.
  if (process.env.npm_lifecycle_event === "build") {
    console.log("\nNext:\n  sudo dist/agent install    # starts a cluster as a service");
    console.log("  sudo dist/agent up         # or in this terminal, without installing anything");
  }
}

async function compile(path: string, flags: readonly string[]): Promise<void> {
  if (flags.includes("--aot")) console.log(`compiling ${path} to machine code, which takes a minute or two`);
  await must([
    "bun",
    "build",
    "--compile",
    // Each dynamic import is a chunk, so that a process loads only the code that it runs (decision 0077).
    "--format=esm",
    "--splitting",
    "--no-compile-autoload-dotenv",
    "--no-compile-autoload-bunfig",
    // Bun's 16 KiB are too few for long label selectors, and for tokens that list many groups.
    "--compile-exec-argv=--max-http-header-size=65536",
    `--define=KUBUN_VERSION=${JSON.stringify(version)}`,
    `--define=KUBUN_COMMIT=${JSON.stringify(await commit())}`,
    `--asset=${sitesFolder}`,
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

async function must(command: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await run(command);
  if (code === 0) return;
  console.error(stdout + stderr);
  console.error(`${command.slice(0, 3).join(" ")} … failed (exit code ${code})`);
  process.exit(1);
}

async function commit(): Promise<string> {
  const { code, stdout } = await run(["git", "rev-parse", "--short=12", "HEAD"]);
  return code === 0 ? stdout.trim() : "unknown";
}
