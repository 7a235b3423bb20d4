/** Builds other kubun versions into .cache/tools, for the upgrade test and the failover benchmarks. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { kubernetesRelease } from "#api/index.ts";
import { assert, formatVersions, isWithin } from "#lib/base/index.ts";
import { mustRun } from "./run.ts";

export const builds = resolve(import.meta.dir, "..", ".cache", "tools", "agents");
const buildMsMax = 20 * 60_000;

/**
 * Two simulated future releases, built by patching the latest commit. They migrate two formats in the two steps that
 * docs/guides/upgrade.md prescribes: the upgrade state, which each binary passes to the next, and CNI attachments,
 * which outlast an upgrade.
 */
export const futureReleases = {
  next: { version: "98.0.0", kubernetesMinor: kubernetesRelease.minor + 1, writesNewFormat: false },
  afterNext: { version: "99.0.0", kubernetesMinor: kubernetesRelease.minor + 1, writesNewFormat: true },
} as const;

export type FutureRelease = (typeof futureReleases)[keyof typeof futureReleases];

/** Returns why no commit can be built, or undefined. */
export function gitSkipReason(): string | undefined {
  return Bun.which("git") && git("rev-parse", "HEAD") ? undefined : "this copy of the sources is no Git repository";
}

/** Returns the path of the binary, which exists after `ensureFutureReleases`. */
export const futureReleaseBinaryPath = ({ version }: FutureRelease): string =>
  join(builds, `${git("log", "-1", "--format=%H", "--", "src", "cmd")}-${version}`);

/** Builds the future releases unless they are cached. Rejects with the failed step's output. */
export async function ensureFutureReleases(): Promise<void> {
  for (const release of Object.values(futureReleases)) {
    const path = futureReleaseBinaryPath(release);
    if (!existsSync(path)) await build("HEAD", { path, edit: (sources) => editInto(release, sources) });
  }
}

function editInto({ version, kubernetesMinor, writesNewFormat }: FutureRelease, sources: string): void {
  const replace = (file: string, pattern: RegExp, replacement: string): void => {
    const text = readFileSync(join(sources, file), "utf8");
    assert(pattern.test(text), `${file} does not match ${pattern}`);
    writeFileSync(join(sources, file), text.replace(pattern, replacement));
  };
  replace("package.json", /"version": ".*"/, `"version": "${version}"`);
  replace("src/api/release.ts", /minor: \d+/, `minor: ${kubernetesMinor}`);
  for (const name of ["upgradeState", "cniAttachment"] as const) {
    const { writes } = formatVersions[name];
    const versions = { writes: writesNewFormat ? writes + 1 : writes, readsMin: writes, readsMax: writes + 1 };
    replace("src/lib/base/formats.ts", new RegExp(`${name}: .*,`), `${name}: ${JSON.stringify(versions)},`);
  }
}

/** Builds a commit unless it is cached, and returns the binary's path. `commit` is a full hash. */
export async function ensureBinaryOfCommit(commit: string): Promise<string> {
  const path = join(builds, commit);
  if (!existsSync(path)) await build(commit, { path });
  return path;
}

function git(...words: readonly string[]): string | undefined {
  const { success, stdout } = Bun.spawnSync(["git", ...words]);
  return success ? stdout.toString().trim() : undefined;
}

/** A binary with edited sources is never benchmarked, so it uses the faster bytecode build. */
export async function build(
  commit: string,
  { path, edit, isBytecode = !!edit }: { path: string; edit?: (sources: string) => void; isBytecode?: boolean },
): Promise<void> {
  mkdirSync(builds, { recursive: true });
  const cwd = mkdtempSync(join(builds, "build-"));
  try {
    await mustRun(["git", "archive", "--output", join(cwd, "sources.tar"), commit]);
    await mustRun(["tar", "-xf", "sources.tar"], { cwd });
    const hasSameDependencies = readFileSync(join(cwd, "package-lock.json")).equals(readFileSync("package-lock.json"));
    // Bun names embedded files by relative path. If the cache is outside the repository, that path passes through a
    // directory such as /root or /tmp, which the binary would then treat as existing in every layer that it unpacks.
    const isCacheInside = isWithin(realpathSync(cwd), realpathSync("."));
    if (hasSameDependencies && isCacheInside) symlinkSync(resolve("node_modules"), join(cwd, "node_modules"));
    edit?.(cwd);
    await mustRun(["npm", "run", "build", ...(isBytecode ? ["--", "--bytecode"] : [])], { cwd, timeoutMs: buildMsMax });
    renameSync(join(cwd, "dist/agent"), path);
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
