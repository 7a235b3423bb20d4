/** The folder that install.sh and `agent upgrade` read: a program for each processor, and their checksums. */
import { copyFileSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { packages } from "../package-lock.json";
import { mustRun } from "./run.ts";

const releaseFolder = "dist/release";

/** Bun makes machine code only for the system on which it runs, and the tests have run it only on this one (decision 0111). */
export const canMakeMachineCode = process.platform === "linux" && process.arch === "x64";

/** These flags of `bun build` choose the kind of code. */
export async function machineCode(): Promise<readonly string[]> {
  const { compileSpawnCode } = await import("#node/runtime/embedded/shim/spawn-code.ts");
  return ["--aot", `--define=KUBUN_SPAWN_CODE="${compileSpawnCode().toHex()}"`];
}

export const bytecode = ["--bytecode", "--minify-syntax", "--minify-whitespace"];

/** By the name that Go and Kubernetes use: the target of Bun, and the npm package with Bun for it. */
const targets = {
  amd64: { target: "bun-linux-x64", name: "@oven/bun-linux-x64" },
  arm64: { target: "bun-linux-arm64", name: "@oven/bun-linux-aarch64" },
} as const;

/** `compile` gets the path of the program, and more flags for `bun build`. */
export async function buildRelease(compile: (path: string, flags: readonly string[]) => Promise<void>): Promise<void> {
  rmSync(releaseFolder, { recursive: true, force: true });
  mkdirSync(releaseFolder, { recursive: true });
  copyFileSync("scripts/install.sh", join(releaseFolder, "install.sh"));
  const files = ["install.sh"];
  for (const [architecture, { target, name }] of Object.entries(targets)) {
    files.push(`agent-linux-${architecture}`);
    const flags =
      canMakeMachineCode && architecture === "amd64"
        ? await machineCode()
        : [...bytecode, `--target=${target}`, `--compile-executable-path=${await ensureBun(name)}`];
    await compile(join(releaseFolder, files.at(-1)!), flags);
  }
  const sums = files.map((file) => `${Bun.SHA256.hash(readFileSync(join(releaseFolder, file)), "hex")}  ${file}\n`);
  writeFileSync(join(releaseFolder, "SHA256SUMS"), sums.join(""));
  console.log(`${releaseFolder}/SHA256SUMS has the checksum ${Bun.SHA256.hash(sums.join(""), "hex")}`);
}

/** npm installs only the package for this machine, but package-lock.json has the checksums of all. */
async function ensureBun(name: (typeof targets)[keyof typeof targets]["name"]): Promise<string> {
  const { version, integrity } = packages[`node_modules/${name}`];
  const folder = resolve(".cache/bun", `${name.replace("@oven/", "")}-${version}`);
  const program = join(folder, "bun");
  if (existsSync(program)) return program;
  mkdirSync(folder, { recursive: true });
  const archive = (await mustRun(["npm", "pack", "--silent", `${name}@${version}`], { cwd: folder })).trim();
  if (`sha512-${Bun.SHA512.hash(readFileSync(join(folder, archive)), "base64")}` !== integrity) {
    throw new Error(`${name}@${version} does not have the checksum that package-lock.json names`);
  }
  await mustRun(["tar", "-xzf", archive, "package/bin/bun"], { cwd: folder });
  renameSync(join(folder, "package/bin/bun"), program);
  rmSync(join(folder, archive));
  return program;
}
